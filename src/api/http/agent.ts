/**
 * What the APIs can ask of the agent. Each API takes the members that it uses. None of them
 * proposes: content is changed through `pinset`, and the cluster through `operations`.
 */

import type { PeerId } from '#base/brand.ts';
import type { Resources } from '#base/wire/cluster/health-record.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { AccessServices } from '#cluster/access/api.ts';
import type { MeshReport } from '#cluster/health/api.ts';
import type { MeshHealing } from '#cluster/mesh/api.ts';
import type { LeaderAnswer } from '#cluster/replica/leadership.ts';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import type { IdentityApi } from '#cluster/trust/api.ts';
import type { ContentReads } from '#content/api.ts';
import type { BackupOperations } from '#files/backup/feature.ts';
import type { S3Operations } from '#files/buckets/feature.ts';
import type { NameOperations } from '#files/names/feature.ts';
import type { CatalogReader, PinDeps } from '#files/pins/api.ts';
import type { PinOperations } from '#files/pins/feature.ts';
import type { PublishOperations } from '#files/publish/feature.ts';
import type { AskDaemons } from '#fleet/daemons/daemon-relay.ts';
import type { DaemonServices } from '#fleet/daemons/daemon-services.ts';
import type { Locks } from '#fleet/locks/locks.ts';
import type { Monitoring } from '#fleet/monitoring/api.ts';
import type { Operations } from '#fleet/operations/api.ts';
import type { Recovery } from '#fleet/operations/recovery/api.ts';
import type { WhatIf } from '#fleet/operations/what-if.ts';
import type { AskMember } from '#fleet/status/member-relay.ts';
import type { Readiness } from '#fleet/status/mode.ts';
import type { MemberDetail, StatusPage } from '#fleet/status/status-document.ts';
import type { Task } from '#replication/tasks.ts';
import type { SearchApi } from '#search/api.ts';

/** Everything that can be done with content. */
export type Pinset = PinOperations &
  NameOperations &
  S3Operations &
  PublishOperations &
  BackupOperations;

export interface Agent extends CatalogReader, Pick<PinDeps, 'clusterWallMs' | 'reachedWallMs'> {
  readonly pinset: Pinset;
  /** Throws `unavailable` before the agent has joined. */
  search(): SearchApi;
  /** History, alerts and settings. Throws `unavailable` before the agent has joined. */
  monitoring(): Monitoring;
  /** Throws `unavailable` before the agent has joined. */
  whatIf(): WhatIf;
  status(): Promise<StatusPage>;
  /** null before the agent has joined. */
  peerId(): PeerId | null;
  /** The name of the member with this peer id, or else the id. */
  nameOf(peer: PeerId): string;
  readiness(): Readiness;
  leader(): LeaderAnswer;
  readonly reads: ContentReads;
  /** One member with its resources and the age of its health record, or null. */
  member(name: string): Promise<MemberDetail | null>;
  /** Maintenance: leadership transfer, drain, pause, leave and election reports. */
  readonly operations: Operations;
  /** Throws `unavailable` before the agent has joined. */
  identity(): IdentityApi;
  /** The status, events, history and audit log of any member. */
  readonly askMember: AskMember;
  /** Throws `unavailable` before the agent has joined. */
  locks(): Locks;
  /** Empty until the event store is open. */
  events(after: number, limit: number): AgentEvent[];
  /** Includes events that are only on disk. Synchronous if none of those is needed. */
  eventsSince(after: number, limit: number): AgentEvent[] | Promise<AgentEvent[]>;
  /** The sequence number of the next event; null until the event store is open. */
  nextEvent(): number | null;
  /** Delivers events in order. Those from before the event store opened come once it has. */
  onEvent(listener: (event: AgentEvent) => void): () => void;
  tasks(): Task[];
  /** The daemons on this machine; its views come from memory. */
  readonly daemons: Pick<DaemonServices, 'views' | 'one' | 'follows' | 'followTemplate'>;
  /** False while a Filecoin node that has just started, or whose agent has, may be on a fork. */
  isChainCompared(): boolean;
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
