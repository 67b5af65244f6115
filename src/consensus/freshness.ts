/**
 * Tracks how stale this replica is: the latest time at which it learned the cluster's commit index
 * and has since applied up to that index. Contact with the leader is not enough, because a node
 * that is catching up or has a stalled disk has contact too.
 */
import type { LogIndex, Ms } from '../base/brand.ts';
import type { Now } from '../base/clock.ts';
import { isAlone, quorumRound } from './lease.ts';
import type { RaftState } from './state.ts';

/** `saidAt` is when `index` was the cluster's commit index; null if that may have been higher. */
export function noteCommit(core: RaftState, index: LogIndex, saidAt: Now | null): void {
  const { learning } = core;
  learning.commitHeard = Math.max(learning.commitHeard, index);
  settle(core);
  // A source that lags itself must not make this replica look current.
  if (saidAt !== null) learning.awaited ??= { index: learning.commitHeard, saidAt };
  settle(core);
}

/** Records the awaited index as reached if it has been applied. */
function settle({ learning, applied }: RaftState): void {
  const { awaited, wholeAt: before } = learning;
  if (awaited === null || applied < awaited.index) return;
  learning.awaited = null;
  if (!before || before.monoMs < awaited.saidAt.monoMs) learning.wholeAt = awaited.saidAt;
}

/** When this replica was last current. For a leader: the last round that a majority answered. */
export function wholeAt(core: RaftState, now: Now): Now | null {
  settle(core);
  const { lead, learning } = core;
  if (!lead?.committedOwn || core.applied < lead.termStart) return learning.wholeAt;
  return isAlone(core) ? now : (lead.rounds.sentAt(quorumRound(core, lead)) ?? learning.wholeAt);
}

/** The age of this replica, including time spent suspended; null if it was never current. */
export function staleMs(core: RaftState, now: Now): Ms | null {
  const at = wholeAt(core, now);
  if (at === null) return null;
  return Math.max(0, now.monoMs - at.monoMs) + Math.max(0, now.skippedMs - at.skippedMs);
}
