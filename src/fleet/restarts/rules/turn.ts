/** Decides what a planned restart of a daemon waits for, and when its turn ends. */
import type { Ms } from '#base/brand.ts';

/** A daemon that does not come back blocks the other members for at most this long. */
export const turnMsMax: Ms = 300_000;
/** A restart waits at most this long for copies, or for another member's daemon. */
export const copiesWaitMsMax: Ms = 600_000;
/** Longer than a daemon takes to connect to the peers that accept it. */
export const peersWaitMsMax: Ms = 10_000;

/** These concern the member's agent, which keeps running. */
const ofAgent = ['quorum', 'no-heir', 'voters-changing'];
const ofCopies = ['pins', 'not-reported', 'rehashing', 'writes-waiting'];

export interface TurnFacts {
  /** Whether the member's copies are stored in this daemon. */
  readonly holdsCopies: boolean;
  /** The members whose copies the leader can't count now; null without a report of the leader. */
  readonly unknownCopies: readonly { readonly overdue: boolean }[] | null;
  readonly waitedMs: Ms;
  /** The restart is refused rather than end the daemon's service in the fleet. */
  readonly sparesLast?: boolean;
}

/**
 * Whether a restart waits for a reason of `safe-to-stop`. It does only if waiting can cure it. A
 * pin that has too few copies while all holders are there keeps having too few.
 */
export function waitsFor(code: string, facts: TurnFacts): boolean {
  const { holdsCopies, unknownCopies, waitedMs, sparesLast = false } = facts;
  if (ofAgent.includes(code) || code === 'writes') return false;
  if (code === 'last-daemon') return sparesLast;
  if (code === 'daemon-starting') return sparesLast || waitedMs < copiesWaitMsMax;
  if (!ofCopies.includes(code)) return true;
  if (!holdsCopies || waitedMs >= copiesWaitMsMax) return false;
  return code === 'rehashing' || (unknownCopies?.some(({ overdue }) => !overdue) ?? true);
}

export interface Return {
  /** The conditions of its readiness that the daemon does not meet. */
  readonly unmet: readonly string[];
  readonly isStoppedOnPurpose: boolean;
  /** The time since the restart. */
  readonly afterMs: Ms;
}

/**
 * Whether a daemon is back from its restart. With a new key it may find no peer until another
 * member has had its turn, so a lack of peers holds the turn only briefly.
 */
export function isBack({ unmet, isStoppedOnPurpose, afterMs }: Return): boolean {
  if (isStoppedOnPurpose) return true;
  return unmet.every((condition) => condition === 'peers' && afterMs >= peersWaitMsMax);
}
