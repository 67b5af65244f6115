/**
 * The agent as the status port and the commands see it. Handlers ask this facade and never reach
 * into the step machine.
 */
import type { CidText, LogIndex, Ms, PeerId } from '../base/brand.ts';
import type { AddEntry, AddedItem, PinStatus, Span } from '../content/api.ts';
import type { MeshReport } from '../health/api.ts';
import type { MeshHealing } from '../mesh/api.ts';
import type { Operations } from '../operations/api.ts';
import type { Recovery } from '../operations/recovery/api.ts';
import type { Command, CommandResult } from '../wire/command.ts';
import type { Resources } from '../wire/health-record.ts';
import type { Role } from '../wire/member.ts';
import type { Fleet } from './daemon-services.ts';
import type { Mode } from './mode.ts';

export type Readiness = Mode & {
  readonly ready: boolean;
  /** Unmet: `joined`, `catalog-replayed`, `leader-known`, `quorum`, `member`. */
  readonly unmet: readonly string[];
};

export interface LeaderAnswer {
  /** This node leads and acts right now. */
  readonly acting: boolean;
  readonly leader: { name: string; peerId: PeerId; role: Role; statusUrl: string | null } | null;
  readonly term: number;
  /** RFC 3339: since when this leader is known here, or null. */
  readonly since: string | null;
  readonly reason: string | null;
}

/** `GET /status`, exactly as in the HTTP contract (docs/status-api.md). */
export type StatusPage = Record<string, unknown> & {
  readonly node: { readonly name: string; readonly peerId: PeerId; readonly role: Role };
};

export interface AgentEvent {
  readonly seq: number;
  /** RFC 3339. */
  readonly at: string;
  readonly type: string;
  readonly data: Record<string, unknown>;
}

/** Long work that a caller may watch. */
export interface Task {
  readonly id: string;
  readonly kind: 'add' | 'get';
  readonly state: 'running' | 'done' | 'failed';
  readonly bytesDone: number;
  readonly bytesTotal: number | null;
  readonly startedAt: string;
  readonly endedAt: string | null;
  readonly error: string | null;
  readonly result: unknown;
}

/** Where the copies of one pin are, as the answering node knows. */
export interface PinReport {
  readonly cid: CidText;
  readonly name: string;
  readonly bytes: number | null;
  readonly blocks: number | null;
  readonly min: number;
  readonly max: number;
  readonly labels: Readonly<Record<string, string>>;
  /** RFC 3339; null: it stays for good. */
  readonly expiresAt: string | null;
  readonly createdAt: string;
  readonly version: number;
  readonly allocations: readonly PeerId[];
  /** null: no leader told, or fewer than `min` while it has still to check others. */
  readonly verified: number | null;
  /** Copies that a new leader has still to hear of or to ask for their proof; null: none told. */
  readonly checking: number | null;
  readonly copies: readonly {
    peerId: PeerId;
    node: string;
    status: PinStatus | null;
    verified: boolean | null;
    ageMs: Ms | null;
  }[];
}

export interface Fresh<T> {
  readonly value: T;
  readonly appliedIndex: LogIndex;
  /** How long ago this copy had all that was committed, ms; null: never, as far as is known. */
  readonly staleMs: Ms | null;
}

export interface TokenMade {
  /** The text for `bellwether join`; it is shown once and kept nowhere. */
  readonly token: string;
  readonly id: string;
  readonly role: Role;
  readonly name: string | null;
  readonly expiresAtMs: Ms;
}

export interface TokenReport extends Omit<TokenMade, 'token'> {
  readonly zone: string | null;
  readonly state: 'open' | 'used' | 'expired';
  readonly usedBy: PeerId | null;
}

export interface RoleSet {
  readonly name: string;
  readonly peerId: PeerId;
  readonly role: Role;
  readonly was: Role;
  readonly zone: string;
  /** false: record and certificate said so already. */
  readonly changed: boolean;
  /** It led, and gave the lead away first. */
  readonly handedOver: boolean;
}

export interface AuthorityReport {
  /** Oldest first; the last one that is not retired signs. */
  readonly authorities: readonly {
    readonly fingerprint: string;
    readonly state: 'signing' | 'accepted' | 'retired';
  }[];
  readonly members: readonly {
    readonly name: string;
    readonly peerId: PeerId;
    readonly role: Role;
    /** Who signed the newest certificate that this node saw of it; null: it saw none. */
    readonly authority: string | null;
    /** Certified by the one that signs. */
    readonly followed: boolean;
  }[];
  /** Statements and revocations in the log that count for nothing. */
  readonly statementsIgnored: number;
}

export interface AuthorityRotated {
  readonly fingerprint: string;
  readonly was: string;
  /** Masters that have the new secret. */
  readonly heldBy: readonly string[];
  /** Masters that this node could not give it to; they ask for it when they are back. */
  readonly waiting: readonly string[];
  /** Join tokens that count no more. */
  readonly tokensEnded: number;
}

export interface AuthorityRetired {
  readonly fingerprint: string;
  readonly retired: readonly string[];
  /** Members that come back with a certificate of a retired one and ask for another. */
  readonly behind: readonly string[];
}

export interface Revoked {
  readonly name: string;
  readonly peerId: PeerId;
}

/** Who may be what in the cluster; only masters hold the key that decides it. */
export interface IdentityFace {
  createToken(asked: {
    role: Role;
    name: string | null;
    zone: string | null;
    ttlMs: Ms;
  }): Promise<TokenMade>;
  tokens(): Promise<TokenReport[]>;
  /**
   * Forgets the member and refuses its key from here on. `member` is its name or its peer id; a
   * name that several keys have had is refused, and they are named.
   */
  revoke(member: string, reason: string): Promise<Revoked>;
  /** Certifies a member in another role, in place. */
  setRole(name: string, role: Role, zone: string | null): Promise<RoleSet>;
  /** Which authorities count, and by which one each member is certified. */
  authorities(): AuthorityReport;
  /** Makes a new authority key; it signs from here on, and the former ones go on counting. */
  rotateAuthority(): Promise<AuthorityRotated>;
  /** Former keys count no more; refused while a member is certified by one, unless forced. */
  retireAuthority(force: boolean): Promise<AuthorityRetired>;
}

export interface Agent {
  start(): Promise<void>;
  /** Hands the lead over if it has it, then stops everything in reverse order. */
  stop(reason: string): Promise<void>;
  /** Where the status port answers, told to the other members. */
  setStatusUrl(url: string): void;
  status(): Promise<StatusPage>;
  /** How fresh this node's own copy is; from memory. */
  freshness(): { readonly appliedIndex: LogIndex; readonly staleMs: Ms | null };
  /**
   * The time from which a pin's end is counted: this node's clock, or the voters' clocks if they
   * are later. Throws `unavailable` while too few of them were heard.
   */
  clusterWallMs(): Ms;
  readiness(): Readiness;
  leader(): LeaderAnswer;
  /** Proposes through the leader; resolves with the result of applying it. */
  propose(
    command: Command,
    options: { idempotency: { key: string; requestHash: string } | null; timeoutMs: Ms },
  ): Promise<CommandResult>;
  /** A named catalog query on this node's own copy; `linearizable` asks the leader first. */
  query(
    name: string,
    args: unknown,
    options: { consistency: 'local' | 'linearizable'; timeoutMs: Ms },
  ): Promise<Fresh<unknown>>;
  /** Stores content here, then pins it in the cluster. */
  add(
    entries: AsyncIterable<AddEntry>,
    options: {
      name: string;
      bytesTotal: number | null;
      min?: number | undefined;
      max?: number | undefined;
      idempotencyKey: string | null;
    },
  ): Promise<{ task: string; item: AddedItem; result: CommandResult }>;
  /** A file's bytes, or a part of them. */
  cat(cid: CidText, path: string, span?: Span): AsyncIterable<Uint8Array>;
  ls(
    cid: CidText,
    path: string,
  ): Promise<{ path: string; type: 'file' | 'directory'; bytes: number }[]>;
  pin(cid: CidText): Promise<PinReport>;
  pins(after: string | null, limit: number): Promise<{ pins: PinReport[]; next: string | null }>;
  /** `{name, peerId, ...}` of one member with resources and ages, or null. */
  member(name: string): Promise<Record<string, unknown> | null>;
  /** Maintenance: hand-over, drains, pauses, leaving, and why somebody leads. */
  readonly operations: Operations;
  /** Throws `unavailable` before the agent has joined. */
  identity(): IdentityFace;
  /** None while the history of earlier runs is not open yet. */
  events(after: number, limit: number): AgentEvent[];
  /** Also those that only the disk has; at once where none of them is wanted. */
  eventsSince(after: number, limit: number): AgentEvent[] | Promise<AgentEvent[]>;
  /** The number of the next event; null while the history of earlier runs is not open yet. */
  nextEvent(): number | null;
  /** Hears each event in order, with its number: what happens before there is one comes then. */
  onEvent(listener: (event: AgentEvent) => void): () => void;
  tasks(): Task[];
  /** The daemons on this machine; its views come from memory. */
  readonly daemons: Pick<Fleet, 'views' | 'one' | 'follows' | 'followTemplate'>;
  /** How this machine is used, as last read; null before the first look. */
  resources(): Resources | null;
  /** null before the node has joined. */
  mesh(): MeshReport | null;
  /** Redials, asks around and rejoins gossip now. */
  healMesh(why: string): Promise<MeshHealing>;
  /** Prometheus text. */
  metrics(): Promise<string>;
  readonly recovery: Recovery;
  /** Checked in constant time against `Authorization: Bearer`. */
  readonly token: string;
  /** A leecher's port refuses writes. */
  readonly role: Role;
}
