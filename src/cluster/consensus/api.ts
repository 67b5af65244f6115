/**
 * The interface of the consensus module: input events, the `Ready` output, and queries. The caller
 * owns one queue with one consumer. It calls `step` for each event, then takes `ready()` and does
 * the work listed there; completions come back as events.
 *
 * The caller must:
 * - run persist jobs in order. Several may share one fsync, and `persisted` follows it. The core
 *   holds back messages that depend on a write and emits them in a later `ready`.
 * - pass `apply` entries to the catalog in order; `applied` carries their results.
 * - step `tick` no later than `nextWakeMs()` on the node's monotonic clock.
 */
import type { ClusterId, EpochId, LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import type { ErrorCode } from '#base/error.ts';
import type { Prng } from '#base/prng.ts';
import type { Configuration, ConfigurationChange } from '#base/wire/cluster/configuration.ts';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { ConsensusEvent, NodeState } from './event.ts';
import type { LinkChange } from './links.ts';

export type { Configuration, ConfigurationChange } from '#base/wire/cluster/configuration.ts';
export type { Ballot, ConsensusEvent, NodeState } from './event.ts';

/** Persisted with every vote and whenever the lease gets longer. */
export interface HardState {
  readonly term: Term;
  readonly vote: PeerId | null;
  /** Longest lease length ever acknowledged, ms; durable before the first acknowledgement of it. */
  readonly leaseMsLongest: Ms;
  /** Highest term of an order executed in this epoch; durable before that order is executed. */
  readonly fence: Term;
  /** Set while the vote is an advance vote: the node's actual term, and its vote in that term. */
  readonly before?: { readonly term: Term; readonly vote: PeerId | null } | undefined;
}

/** Describes a catalog snapshot; the bytes travel on a stream of their own. */
export interface SnapshotMeta {
  readonly clusterId: ClusterId;
  readonly epoch: EpochId;
  readonly index: LogIndex;
  readonly term: Term;
  /** Chain hash of the entry at `index`. */
  readonly hash: string;
  readonly configuration: Configuration;
  /** Index of the entry that made this configuration. */
  readonly configurationIndex: LogIndex;
}

export interface PersistJob {
  /** Increasing by one. */
  readonly id: number;
  readonly hardState: HardState | null;
  /** Drop every entry above this index first (a record of the log, not a rewrite). */
  readonly cutBackTo: LogIndex | null;
  /** Contiguous. With `cutBackTo` set, cut and append are one durable record. */
  readonly append: readonly Entry[];
  /** Replace catalog and log by this received snapshot before anything else of the job. */
  readonly installSnapshot: { readonly meta: SnapshotMeta; readonly ref: string } | null;
}

/** The result of a proposal; exactly one per `ref`. */
export type Outcome =
  | {
      readonly type: 'applied';
      readonly index: LogIndex;
      readonly term: Term;
      readonly result: Uint8Array;
    }
  | { readonly type: 'refused'; readonly code: Refusal; readonly detail: string }
  /** It may have been committed, or may yet be. */
  | { readonly type: 'unknown' };

export type ReadOutcome =
  /** This node's applied index has reached a point that is linearizable for the read. */
  | { readonly type: 'ready'; readonly index: LogIndex }
  | { readonly type: 'refused'; readonly code: Refusal; readonly detail: string };

export type Event =
  | { readonly type: 'tick' }
  /** `certificate` is the sender's certificate as known to the mesh, or null. */
  | {
      readonly type: 'message';
      readonly from: PeerId;
      readonly certificate: Certificate | null;
      readonly message: Message;
    }
  /** The connection to a peer: opened, closed, or one redial failed since it closed. */
  | {
      readonly type: 'link';
      readonly peer: PeerId;
      readonly change: LinkChange;
    }
  | { readonly type: 'persisted'; readonly id: number }
  /** A persist job or apply failed permanently (disk); the node stops leading and voting. */
  | { readonly type: 'store-failed'; readonly detail: string }
  /**
   * Another machine runs with this node's key; the node sends nothing more that counts as a vote.
   */
  | { readonly type: 'identity-clash' }
  /** Applied up to and including `index`; `results` has one item per applied entry, in order. */
  | {
      readonly type: 'applied';
      readonly index: LogIndex;
      readonly results: readonly { readonly index: LogIndex; readonly result: Uint8Array }[];
    }
  /**
   * A command for the catalog. `data` carries session and sequence, so it may be sent again to
   * another leader until `deadlineMs` (monotonic, this node).
   */
  | {
      readonly type: 'propose';
      readonly ref: number;
      readonly data: Uint8Array;
      readonly deadlineMs: Ms;
    }
  | {
      readonly type: 'reconfigure';
      readonly ref: number;
      readonly change: ConfigurationChange;
      readonly deadlineMs: Ms;
    }
  | { readonly type: 'read'; readonly ref: number; readonly deadlineMs: Ms }
  /** Transfers leadership to `to`, or to the best candidate. The outcome has an empty result. */
  | {
      readonly type: 'transfer';
      readonly ref: number;
      readonly to: PeerId | null;
      readonly deadlineMs: Ms;
    }
  /** May an order of this (epoch, term) be executed here? Answered in `ready().orders`. */
  | { readonly type: 'order'; readonly ref: number; readonly epoch: EpochId; readonly term: Term }
  /** A streamed snapshot arrived complete and verified; `ref` identifies it to the store. */
  | {
      readonly type: 'snapshot-received';
      readonly from: PeerId;
      readonly meta: SnapshotMeta;
      readonly ref: string;
      readonly requestId: number;
    }
  | {
      readonly type: 'snapshot-sent';
      readonly to: PeerId;
      readonly requestId: number;
      readonly ok: boolean;
    }
  /** Catalog state up to `index` is known to be fsynced; the log may be cut up to there. */
  | { readonly type: 'compact'; readonly index: LogIndex }
  | { readonly type: 'local'; readonly facts: LocalConditions }
  /** This node has a new certificate, which may change its role. */
  | { readonly type: 'certified'; readonly certificate: Certificate };

/** Local conditions that affect whether this node can lead. */
export interface LocalConditions {
  readonly storeWritable: boolean;
  /** A test write to the log's disk has hung for seconds, or keeps failing. */
  readonly diskStalled: boolean;
  /** The peers between which and this node full-sized packets are lost. */
  readonly narrowPeers: readonly PeerId[];
  readonly draining: boolean;
  /** No peer could dial this node, or that is not known yet; it is not made a voter. */
  readonly undialable: boolean;
  /** An operator paused the cluster: no take-over by rank and no automatic voter change. */
  readonly paused: boolean;
  /** What impairs this node as a leader although it is eligible (`disk-full`, ...), or null. */
  readonly trouble: string | null;
  /** 0..100, or null while nothing measures it (then it does not count). */
  readonly health: number | null;
  /** Recent event-loop lag, ms; stretches this node's own timeouts. */
  readonly loopLagMs: Ms;
}

export interface Ready {
  readonly persist: readonly PersistJob[];
  readonly messages: readonly { readonly to: PeerId; readonly message: Message }[];
  readonly apply: readonly Entry[];
  /** A caller waits for these entries; otherwise they may be batched for a few milliseconds. */
  readonly applySoon: boolean;
  readonly outcomes: readonly { readonly ref: number; readonly outcome: Outcome }[];
  readonly reads: readonly { readonly ref: number; readonly outcome: ReadOutcome }[];
  readonly orders: readonly {
    readonly ref: number;
    readonly execute: boolean;
    readonly fence: Term;
  }[];
  /** Stream a snapshot of at least `atLeast` to the peer, then step `snapshot-sent`. */
  readonly sendSnapshots: readonly {
    readonly to: PeerId;
    readonly requestId: number;
    readonly atLeast: LogIndex;
  }[];
  /** The log may be cut up to and including this index (null: nothing to cut). */
  readonly compactTo: LogIndex | null;
  readonly facts: readonly ConsensusEvent[];
}

export interface Status {
  readonly id: PeerId;
  readonly state: NodeState;
  readonly term: Term;
  readonly leader: PeerId | null;
  readonly inProgress: boolean;
  readonly acting: boolean;
  readonly leaseMsRemaining: Ms;
  /** Why this node can't lead, or would only as a last resort; or null. */
  readonly cannotLeadReason: string | null;
  /** Why this node leads although it is unfit (no better node is available), or null. */
  readonly degraded: string | null;
  readonly configuration: Configuration;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  /** Per peer, as far as this node knows (the leader knows best). */
  readonly progress: readonly {
    readonly peer: PeerId;
    readonly match: LogIndex;
    readonly lastAckMs: Ms;
    readonly rttMs: Ms | null;
    /** Why the peer cannot or should not lead, as it reports; `unheard` before its first reply. */
    readonly cannotLead: string | null;
    /** Since when the peer has been responsive, caught up and fit to lead, or null. */
    readonly steadySinceMs: Ms | null;
    /** Since when entries have waited for the peer without its storing any, or null. */
    readonly stuckSinceMs: Ms | null;
  }[];
}

/** The right to act, valid at the instant of the query. Every side effect carries it. */
export interface ActingRight {
  readonly epoch: EpochId;
  readonly term: Term;
}

/** Durations in ms. Refused unless heartbeat x 3 <= lease and lease x 1.11 <= electionMin. */
export interface Timing {
  readonly heartbeatMs: Ms;
  readonly leaseMs: Ms;
  readonly electionMsMin: Ms;
  readonly electionMsMax: Ms;
  readonly patienceMs: Ms;
  readonly holdMs: Ms;
  readonly takeoverCooldownMs: Ms;
  readonly voterGraceMs: Ms;
}

/** What was found on disk at the start; a new node has an empty log and no configuration. */
export interface Restored {
  readonly hardState: HardState;
  /** The snapshot or catalog state the log starts after; null when it starts at 1. */
  readonly snapshot: SnapshotMeta | null;
  /** Every entry after the snapshot that is durable here. */
  readonly entries: readonly Entry[];
  /** What the catalog has applied; at least the snapshot's index. */
  readonly appliedIndex: LogIndex;
}

export interface ConsensusOptions {
  readonly id: PeerId;
  readonly certificate: Certificate;
  readonly clusterId: ClusterId;
  readonly epoch: EpochId;
  readonly timing: Timing;
  readonly prng: Prng;
  /** True for the first start of the node that creates the cluster. */
  readonly bootstrap: boolean;
  /** The state version with which `bootstrap` creates the cluster. @default 1 */
  readonly firstStateVersion?: number;
  readonly restored: Restored;
  readonly now: Now;
  readonly limits?: Limits;
  /** The newest state version that this build understands. @default stateVersionKnown */
  readonly stateVersion?: number;
  readonly objection?: CommandCheck;
}

/** What is kept in memory behind the fsynced catalog, so that slow followers need no snapshot. */
export interface Limits {
  /** @default 10,000 */
  readonly trailingEntriesMax: number;
  /** @default 16 MiB */
  readonly trailingBytesMax: number;
}

export interface Consensus {
  step(now: Now, event: Event): void;
  /** The work that accrued since the last call. The caller must do all of it. */
  ready(): Ready;
  /** Monotonic instant by which `tick` must be stepped. */
  nextWakeMs(): Ms;
  /** The right to act now, or null. Call it immediately before every side effect. */
  mayAct(now: Now): ActingRight | null;
  status(now: Now): Status;
  /** How long ago this replica had applied everything committed; null if never, as far as known. */
  staleMs(now: Now): Ms | null;
  /** Describes a snapshot of the catalog at exactly `index`; null: the log does not reach it. */
  snapshotMeta(index: LogIndex): SnapshotMeta | null;
}

/** Why a proposal was refused. A refused proposal has no effect. */
export type Refusal = Extract<
  ErrorCode,
  | 'not-leader'
  | 'no-quorum'
  | 'overloaded'
  | 'epoch-mismatch'
  | 'forbidden'
  | 'conflict'
  | 'bad-request'
  | 'needs-confirmation'
  | 'stopped'
>;

/** The leader calls this before it appends a command; null accepts the command. */
export type CommandCheck = (
  command: Uint8Array,
  now: Now,
) => { readonly code: Refusal; readonly detail: string } | null;
