/**
 * Tracks how stale this replica is: the latest time at which it learned the cluster's commit index
 * and has since applied up to that index. Contact with the leader is not enough, because a node
 * that is catching up or has a stalled disk has contact too.
 *
 * A message is never dated by its arrival, since it may have waited in TCP for a whole partition.
 * The sender dates its commit index from the receiver's last message, so every delay makes the
 * replica look older, never newer.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import type { Heartbeat } from '#base/wire/cluster/consensus-message.ts';
import { isAlone, quorumRound } from './lease.ts';
import type { Progress } from './progress.ts';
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

/** Two clocks differ in rate by at most this share. */
const driftMax = 0.1;

/** The clock that a follower reports. It includes time spent suspended. */
export const clockOf = ({ monoMs, skippedMs }: Now): Ms => monoMs + skippedMs;

/** For a leader: the earliest time on the peer's clock at which this replica was last current. */
export function commitAtFor(core: RaftState, progress: Progress | undefined): Ms | null {
  const at = wholeAt(core, core.now);
  if (at === null || !progress?.clock) return null;
  const sinceMs = at.monoMs - progress.clock.arrivedMs;
  return progress.clock.peerMs + sinceMs - Math.abs(sinceMs) * driftMax;
}

/** When a heartbeat's commit index was current, on this node's clock; null if unknown. */
export function dateHeartbeat(now: Now, { serving, commitAtMs }: Heartbeat): Now | null {
  // A new leader learns what was committed before it with its own first entry.
  if (!serving || commitAtMs === null) return null;
  if (commitAtMs === undefined) return now;
  const ageMs = clockOf(now) - commitAtMs;
  // A time in the future is from before a restart, or before the wall clock was set back.
  return ageMs < 0 ? null : { monoMs: now.monoMs - ageMs, skippedMs: now.skippedMs };
}
