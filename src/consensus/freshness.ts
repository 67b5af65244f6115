/**
 * Tracks how stale this replica is: the latest time at which it learned the cluster's commit index
 * and has since applied up to that index. Contact with the leader is not enough, because a node
 * that is catching up or has a stalled disk has contact too.
 */
import type { LogIndex, Ms } from '../base/brand.ts';
import type { Now } from '../base/clock.ts';
import { isAlone, quorumRound } from './lease.ts';
import type { RaftState } from './state.ts';

/** `asOf` is when `index` was the cluster's commit index; null if that may have been higher. */
export function noteCommit(core: RaftState, index: LogIndex, asOf: Now | null): void {
  const { learner } = core;
  learner.commitHeard = Math.max(learner.commitHeard, index);
  settle(core);
  // A source that lags itself must not make this replica look current.
  if (asOf !== null) learner.awaited ??= { index: learner.commitHeard, asOf };
  settle(core);
}

/** Records the awaited index as reached if it has been applied. */
function settle({ learner, applied }: RaftState): void {
  const { awaited, wholeAt: before } = learner;
  if (awaited === null || applied < awaited.index) return;
  learner.awaited = null;
  if (!before || before.monoMs < awaited.asOf.monoMs) learner.wholeAt = awaited.asOf;
}

/** When this replica was last current. For a leader: the last round that a majority answered. */
export function wholeAt(core: RaftState, now: Now): Now | null {
  settle(core);
  const { lead, learner } = core;
  if (!lead?.committedOwn || core.applied < lead.termStart) return learner.wholeAt;
  return isAlone(core) ? now : (lead.rounds.sentAt(quorumRound(core, lead)) ?? learner.wholeAt);
}

/** The age of this replica, including time spent suspended; null if it was never current. */
export function staleMs(core: RaftState, now: Now): Ms | null {
  const at = wholeAt(core, now);
  if (at === null) return null;
  return Math.max(0, now.monoMs - at.monoMs) + Math.max(0, now.skippedMs - at.skippedMs);
}
