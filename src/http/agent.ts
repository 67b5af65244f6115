/**
 * The agent's interface for the HTTP API and the commands. Handlers use this facade and never
 * access the consensus core directly.
 */

import type { CidText, LogIndex, Ms, PeerId } from '../base/brand.ts';
import type { Copies } from '../catalog/pin-request.ts';
import type { QueryArgs, QueryName, QueryResult } from '../catalog/queries.ts';
import type { AddEntry, BlockPlace, CarSource, ListedFile, Span } from '../content/api.ts';
import type { MeshReport } from '../health/api.ts';
import type { MeshHealing } from '../mesh/api.ts';
import type { Monitoring } from '../monitoring/api.ts';
import type { AccessServices } from '../node/access/api.ts';
import type { LeaderAnswer } from '../node/replica/leadership.ts';
import type { AgentEvent } from '../node/telemetry/event-log.ts';
import type { IdentityApi } from '../node/trust/api.ts';
import type { Operations } from '../operations/api.ts';
import type { AskDaemons } from '../operations/daemons/daemon-relay.ts';
import type { DaemonServices } from '../operations/daemons/daemon-services.ts';
import type { Recovery } from '../operations/recovery/api.ts';
import type { WhatIf } from '../operations/what-if.ts';
import type { AddOptions, AddResult } from '../replication/add.ts';
import type { Replication, ReplicationSummary } from '../replication/api.ts';
import type { WaitForCopies } from '../replication/copy-waits.ts';
import type { PinReport } from '../replication/pin-reports.ts';
import type { Task } from '../replication/tasks.ts';
import type { SearchApi } from '../search/api.ts';
import type { Readiness } from '../status/mode.ts';
import type { MemberDetail, StatusPage } from '../status/status-document.ts';
import type { Command, CommandResult } from '../wire/command.ts';
import type { Resources } from '../wire/health-record.ts';
import type { Role } from '../wire/member.ts';

export interface Fresh<T> {
  readonly value: T;
  readonly appliedIndex: LogIndex;
  /**
   * Time since this copy last had every committed entry; null if it is not known that it ever did.
   */
  readonly staleMs: Ms | null;
}

export interface Agent {
  start(): Promise<void>;
  /** Transfers leadership if this node leads, then stops everything in reverse order. */
  stop(reason: string): Promise<void>;
  /** Records the URL of the HTTP API, and announces it, or `named`, to the other members. */
  setStatusUrl(url: string, named?: string): void;
  /** Sets what the status page says about the MCP port. */
  setMcp(state: StatusPage['mcp']): void;
  /** Throws `unavailable` before the agent has joined. */
  search(): SearchApi;
  /** History, alerts and settings. Throws `unavailable` before the agent has joined. */
  monitoring(): Monitoring;
  /** Throws `unavailable` before the agent has joined. */
  whatIf(): WhatIf;
  /** The nodes' tags and stores. Throws `unavailable` before the agent has joined. */
  stores(): Pick<Replication, 'placeRule' | 'taggedMembers' | 'upkeep'>;
  /** The copies of a new pin whose request names none. They follow the cluster-wide settings. */
  readonly copiesDefault: Copies;
  /** Whether no member runs a release before 0.3, or can be rolled back to one. */
  mayWriteNewFormats(): Promise<boolean>;
  status(): Promise<StatusPage>;
  /** How fresh this node's catalog is. Answered from memory. */
  freshness(): { readonly appliedIndex: LogIndex; readonly staleMs: Ms | null };
  /**
   * The time from which a pin's expiry is counted: this node's clock, or the voters' clocks if they
   * are later. Throws `unavailable` while too few of those are known.
   */
  clusterWallMs(): Ms;
  /** null before the agent has joined. */
  peerId(): PeerId | null;
  readiness(): Readiness;
  leader(): LeaderAnswer;
  /** Proposes through the leader; resolves with the result of applying it. */
  propose(
    command: Command,
    options: { idempotency: { key: string; requestHash: string } | null; timeoutMs: Ms },
  ): Promise<CommandResult>;
  /** A named catalog query on this node's own copy; `linearizable` asks the leader first. */
  query<Name extends QueryName>(
    name: Name,
    args: QueryArgs<Name>,
    options: { consistency: 'local' | 'linearizable'; timeoutMs: Ms },
  ): Promise<Fresh<QueryResult<Name>>>;
  /** Stores content here, then pins it in the cluster. */
  add(entries: AsyncIterable<AddEntry>, options: AddOptions): Promise<AddResult>;
  addCar(car: CarSource, options: AddOptions): Promise<AddResult>;
  readonly waitForCopies: WaitForCopies;
  /** One verified block; see `ContentEngine.block`. */
  block(where: BlockPlace): Promise<Uint8Array>;
  /** A file's bytes, or a part of them. */
  cat(cid: CidText, path: string, span?: Span): AsyncIterable<Uint8Array>;
  /** Small files, each in one piece. */
  catEach(files: readonly ListedFile[]): AsyncIterable<Uint8Array>;
  ls(
    cid: CidText,
    path: string,
    signal?: AbortSignal,
  ): Promise<{ path: string; type: 'file' | 'directory'; bytes: number }[]>;
  pin(cid: CidText): Promise<PinReport>;
  pins(after: string | null, limit: number): Promise<{ pins: PinReport[]; next: string | null }>;
  /** One member with its resources and the age of its health record, or null. */
  member(name: string): Promise<MemberDetail | null>;
  /** Maintenance: leadership transfer, drain, pause, leave and election reports. */
  readonly operations: Operations;
  /** Throws `unavailable` before the agent has joined. */
  identity(): IdentityApi;
  /** Empty until the event store is open. */
  events(after: number, limit: number): AgentEvent[];
  /** Includes events that are only on disk. Synchronous if none of those is needed. */
  eventsSince(after: number, limit: number): AgentEvent[] | Promise<AgentEvent[]>;
  /** The sequence number of the next event; null until the event store is open. */
  nextEvent(): number | null;
  /** Delivers events in order. Those from before the event store opened come once it has. */
  onEvent(listener: (event: AgentEvent) => void): () => void;
  tasks(): Task[];
  /** The cluster's counts of pins and copies, as in the status; null while they are unknown. */
  replication(): ReplicationSummary | null;
  /** The daemons on this machine; its views come from memory. */
  readonly daemons: Pick<
    DaemonServices,
    'views' | 'one' | 'follows' | 'followTemplate' | 'kuboIdOf' | 'adoptedPeerAt'
  >;
  /** The daemons of any member. Throws `unavailable` before the agent has joined. */
  readonly askDaemons: AskDaemons;
  /** This machine's resource usage as last read; null before the first reading. */
  resources(): Resources | null;
  /** null before the node has joined. */
  mesh(): MeshReport | null;
  /** Redials peers, asks them for addresses and rejoins gossip now. */
  healMesh(why: string): Promise<MeshHealing>;
  /** Prometheus text. */
  metrics(): Promise<string>;
  readonly recovery: Recovery;
  /** Checked in constant time against `Authorization: Bearer`. */
  readonly token: string;
  readonly access: AccessServices;
  /** A leecher's HTTP API refuses writes. */
  readonly role: Role;
}
