/**
 * The leader's observed state: nodes and the copies that they report. It never enters the log, and
 * each leader gathers it anew. A new leader therefore does little at first: no node has been gone
 * for long.
 */
import type { CidText, Ms, PeerId } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { Role } from '../../wire/member.ts';

export interface NodeView {
  readonly peer: PeerId;
  readonly role: Role;
  readonly zone: string;
  readonly state: 'alive' | 'suspect' | 'failed';
  /** How long it has been silent, as far as this leader knows; null while it is alive. */
  readonly goneForMs: Ms | null;
  /** For how long this leader has heard it without a break. */
  readonly steadyForMs: Ms;
  readonly draining: boolean;
  /** It repeatedly fails and returns. */
  readonly flapping: boolean;
  /** As the node reports it; `unknown` before its first report. */
  readonly health: 'healthy' | 'degraded' | 'unhealthy' | 'unknown';
  /** Bytes that it may still store, after its reserve; null if not reported. */
  readonly bytesFree: number | null;
  /** Bytes of copies promised to it that it doesn't hold yet. */
  readonly bytesQueued: number;
}

/** One node's report on one pin. */
export interface CopyView {
  readonly peer: PeerId;
  readonly state: 'queued' | 'fetching' | 'pinned' | 'failed' | 'unavailable';
  readonly stateForMs: Ms;
  /** How long ago it was verified: 0 while its node vouches for it, null if it is not verified. */
  readonly verifiedForMs: Ms | null;
  /** How long it has been failing challenges; null if it is not. */
  readonly doubtedForMs: Ms | null;
  /** Its node checks it and reports any trouble, so it needs no hint. */
  readonly isAssumed?: boolean;
}

/** The copies reported of a pin, in no special order; at most one per peer. */
export type CopiesOf = (cid: CidText, pin: PinRecord) => readonly CopyView[];

export interface PlanRules {
  /** A node gone (or a copy failing) for less than this is still counted on. */
  readonly repairGraceMs: Ms;
  /** A copy proved longer ago than this is challenged again. */
  readonly challengeAgeMs: Ms;
  /** The same for a copy with no other to compare it with: it has to be read from end to end. */
  readonly rereadAgeMs: Ms;
  /** At most so many actions of each type in one round; the next round does the rest. */
  readonly actionsMax: number;
}

export const planRules: PlanRules = {
  repairGraceMs: 600_000,
  challengeAgeMs: 3_600_000,
  rereadAgeMs: 7 * 86_400_000,
  actionsMax: 1000,
};

/** The assumed size of a pin of unknown size, for budgets and free space. */
export const bytesUnknown = 1024 * 1024;
