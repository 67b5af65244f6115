/**
 * The leader's observed state: nodes and what they report about their copies. It never enters the
 * log, and each leader gathers it anew. All times are on the leader's monotonic clock.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { Tagged } from '#base/wire/files/pin-rule.ts';

/** Why nothing is known about a node's unlisted copies. */
export type NodeCause =
  | 'not-reported' // this leader has had no full report from it yet
  | 'silent' // its reports have stopped, or it lets challenges time out
  | 'starting' // it is comparing its store with its allocations
  | 'rehashing' // it has found damage, and is re-hashing all its copies
  | 'store-down'
  | 'overflow' // it has more exceptions than a report may list
  | 'unstated'; // it vouches for nothing, for a reason that only a later release knows

/** What a node says about the copies that it does not list. */
export type Claim =
  | {
      /** The node holds those that were allocated to it up to `through`. */
      readonly type: 'vouching';
      readonly through: LogIndex;
      /** Since when `through` has stood still behind the leader's catalog, or null. */
      readonly behindSinceMs: Ms | null;
    }
  /** Only the listed copies are known, as in the middle of a full report. */
  | { readonly type: 'listing' }
  | {
      readonly type: 'none';
      readonly cause: NodeCause;
      readonly sinceMs: Ms;
      /** When its re-hash last advanced. Work that advances has no deadline. */
      readonly advancedMs?: Ms | undefined;
      /**
       * The node vouches for the copies up to this CID that were allocated to it up to `through`.
       */
      readonly rehashed?: { readonly upTo: CidText; readonly through: LogIndex } | undefined;
    };

export interface ListedCopy {
  readonly status: CopyStatus;
  /**
   * Since when this leader has seen this state. For a failed or unavailable copy, since when it has
   * made no progress, however often it was retried.
   */
  readonly sinceMs: Ms;
}

/** The result of the leader's last check of a copy. */
export type Check =
  | {
      /** The copy's node re-hashed every block. */
      readonly type: 'passed';
      /** When the proof expires. */
      readonly untilMs: Ms;
      /** The version of the pin's allocation when the re-hash was ordered. */
      readonly version: LogIndex;
    }
  /** The copy failed a challenge or a re-hash, and has passed no re-hash since. */
  | { readonly type: 'doubted'; readonly sinceMs: Ms };

/** All that decides the state of a node's copies. */
export interface NodeEvidence {
  readonly peer: PeerId;
  readonly claim: Claim;
  readonly listed: ReadonlyMap<CidText, ListedCopy>;
  readonly checks: ReadonlyMap<CidText, Check>;
  /** The leader's applied index since which the node has reported without a break. @default 0 */
  readonly steadySinceIndex?: LogIndex;
}

export interface NodeView extends NodeEvidence, Tagged {
  readonly role: Role;
  readonly zone: string;
  readonly state: 'alive' | 'suspect' | 'failed';
  /** How long it has been silent, as far as this leader knows; null while it is alive. */
  readonly goneForMs: Ms | null;
  /** For how long this leader has heard it without a break. */
  readonly steadyForMs: Ms;
  /** The leader's applied index when that began; 0 if rebalancing is off. */
  readonly returnedAtIndex: LogIndex;
  readonly draining: boolean;
  /** The node repeatedly fails and returns. */
  readonly flapping: boolean;
  /** As the node reports it; `unknown` before its first report. */
  readonly health: 'healthy' | 'degraded' | 'unhealthy' | 'unknown';
  readonly bytesStored: number;
  /** Bytes that it may still store, after its reserve; null if not reported. */
  readonly bytesFree: number | null;
  /** Bytes of copies promised to it that it doesn't hold yet. */
  readonly bytesQueued: number;
}

/** The time at which copies are judged. */
export interface Moment {
  readonly nowMs: Ms;
  /** A copy that has been unknown or failing for this long is replaced. */
  readonly graceMs: Ms;
}

const nearlyFullShare = 0.95;

/** Whether its blocks take nearly all the room that it has for them. */
export const isNearlyFull = (node: Pick<NodeView, 'bytesStored' | 'bytesFree'>): boolean =>
  node.bytesStored > nearlyFullShare * (node.bytesStored + (node.bytesFree ?? Infinity));

/** Whether nodes of this role hold copies. */
export const isStoring = (role: Role): boolean => role === 'master' || role === 'worker';
