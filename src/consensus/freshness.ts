/**
 * As of when this node's copy is whole: when it was last said how far the cluster had committed and
 * all of that is applied here. To hear the leader is not enough: so does a node that catches up, or
 * one whose disk takes nothing any more.
 */
import type { LogIndex, Ms } from '../base/brand.ts';
import type { Now } from '../base/clock.ts';
import { isAlone, quorumRound } from './lease.ts';
import type { RaftState } from './state.ts';

/** `saidAt`: when this was all that was committed; null: there may have been more. */
export function noteCommit(core: RaftState, index: LogIndex, saidAt: Now | null): void {
  const { learning } = core;
  learning.commitHeard = Math.max(learning.commitHeard, index);
  settle(core);
  // A replica that is behind itself must not make its listener look whole.
  if (saidAt !== null) learning.awaited ??= { index: learning.commitHeard, saidAt };
  settle(core);
}

/** What was waited for may be applied by now. */
function settle({ learning, applied }: RaftState): void {
  const { awaited, wholeAt: before } = learning;
  if (awaited === null || applied < awaited.index) return;
  learning.awaited = null;
  if (!before || before.monoMs < awaited.saidAt.monoMs) learning.wholeAt = awaited.saidAt;
}

/** A leader knows of everything up to the last round that a majority answered. */
export function wholeAt(core: RaftState, now: Now): Now | null {
  settle(core);
  const { lead, learning } = core;
  if (!lead?.committedOwn || core.applied < lead.termStart) return learning.wholeAt;
  return isAlone(core) ? now : (lead.rounds.sentAt(quorumRound(core, lead)) ?? learning.wholeAt);
}

/** The age of this node's copy, the time that the machine slept included; null: never whole. */
export function staleMs(core: RaftState, now: Now): Ms | null {
  const at = wholeAt(core, now);
  if (at === null) return null;
  return Math.max(0, now.monoMs - at.monoMs) + Math.max(0, now.skippedMs - at.skippedMs);
}
