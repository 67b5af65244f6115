/**
 * Sends the log to voters and a few standbys, batched and pipelined within each peer's window. All
 * other members pull (learner.ts), so the leader's work grows only with the number of voters.
 */

import { assert, present } from '#base/assert.ts';
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Append } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { looksLikeIndexWrite } from '#base/wire/cluster/index-write.ts';
import { looksLikeEdit } from '#base/wire/files/edit-command.ts';
import type { LeaderState } from './leader-state.ts';
import { holdLogFor } from './log-retention.ts';
import {
  appendBytesMax,
  appendEntriesMax,
  createProgress,
  hasWindowSpace,
  noteSent,
  type Progress,
  toProbe,
} from './progress.ts';
import { votersOf } from './quorum.ts';
import { header, type RaftState, rankOfPeer, send } from './state.ts';

/** Standbys that the leader itself keeps up to date, so that one is ready for a swap. */
const directStandbysMax = 3;
/** While an append to a peer is in flight, further entries are batched for this long. */
const gatherMs: Ms = 2;
/** A batch of this many entries is sent without delay. */
const gatherEntriesMax = 128;
/** A new commit index waits this long for an append to carry it, and is then sent alone. */
const commitNoticeMs: Ms = 5;
/** Edits and index writes that are this close together are a run. */
const runMs: Ms = 150;
/** A commit in a run waits this long for the next entry. */
const runNoticeMs: Ms = 50;
/** A peer that the majority does not need gets the entries of a run in groups this far apart. */
const spareMs: Ms = 100;
/** It gets them at once if the others have committed nothing for this long. */
const slowCommitMs: Ms = 15;
/** A snapshot that was asked for and never came is asked for again after this. */
const snapshotMsMax = 60_000;

export function progressOf(core: RaftState, lead: LeaderState, peer: PeerId): Progress {
  const known = lead.progress.get(peer);
  if (known) return known;
  const progress = createProgress(peer, core.log.lastIndex, core.now.monoMs);
  lead.progress.set(peer, progress);
  return progress;
}

/** Voters of both halves, and the best standbys: those that answer first, then by rank. */
export function chooseDirect(core: RaftState, lead: LeaderState): void {
  const { configuration } = core.log;
  const voters = votersOf(configuration).filter((peer) => peer !== core.id);
  const nowMs = core.now.monoMs;
  const { electionMsMax } = core.options.timing;
  const heard = (peer: PeerId): number => {
    const progress = lead.progress.get(peer);
    if (!progress || progress.cannotLead === 'unheard') return 0;
    return nowMs - progress.lastAckMs < 4 * electionMsMax ? 1 : 0;
  };
  const standbys = configuration.members
    .filter(({ peerId, votes }) => votes && peerId !== core.id && !voters.includes(peerId))
    .sort(
      (a, b) =>
        heard(b.peerId) - heard(a.peerId) || b.rank - a.rank || (a.peerId < b.peerId ? -1 : 1),
    )
    .slice(0, directStandbysMax)
    .map(({ peerId }) => peerId);
  lead.direct = [...voters, ...standbys];
  lead.configuration = configuration;
  for (const peer of lead.direct) progressOf(core, lead, peer);
  lead.dirty = true;
}

/** Sends what can be sent; called once per `ready`, so that a burst becomes one append. */
export function flushAppends(core: RaftState, lead: LeaderState): void {
  if (!lead.dirty) return;
  lead.dirty = false;
  lead.flushAtMs = Number.POSITIVE_INFINITY;
  const made: Append[] = [];
  for (const peer of lead.direct) {
    const progress = lead.progress.get(peer);
    if (progress) flushTo(core, lead, progress, made);
  }
}

/** Until when a peer that the majority does not need may go without the entries of a run. */
function spareUntilMs(core: RaftState, lead: LeaderState, progress: Progress): Ms {
  const isAwaited = progress.sentCommit < lead.awaitedIndex || lead.transfer !== null;
  if (!progress.isSpare || isAwaited) return Number.NEGATIVE_INFINITY;
  const groupMs = progress.sentMs + spareMs;
  // A group leaves with a new entry if it can, so that a faster peer wins its place back.
  if (core.commit === core.log.lastIndex) return lead.appendedMs + runNoticeMs;
  return Math.min(groupMs, lead.uncommittedSinceMs + slowCommitMs);
}

/** Whether to delay the next entries for batching. If so, schedules the flush. */
function gathers(core: RaftState, lead: LeaderState, progress: Progress): boolean {
  if (lead.transfer?.closed) return false;
  if (core.log.lastIndex - progress.next >= gatherEntriesMax) return false;
  const busyUntilMs = (progress.inflight.at(-1)?.sentMs ?? Number.NEGATIVE_INFINITY) + gatherMs;
  const dueMs = Math.max(busyUntilMs, spareUntilMs(core, lead, progress));
  if (core.now.monoMs >= dueMs) return false;
  lead.flushAtMs = Math.min(lead.flushAtMs, dueMs);
  return true;
}

/** No follower waits for an index write, or for an edit, whose copies precede its entry. */
export function noteAppended(core: RaftState, lead: LeaderState, { index, data }: Entry): void {
  const nowMs = core.now.monoMs;
  const isInRun =
    nowMs - lead.appendedMs < runMs && (looksLikeIndexWrite(data) || looksLikeEdit(data));
  if (!isInRun) lead.awaitedIndex = index;
  if (index === core.commit + 1) lead.uncommittedSinceMs = nowMs;
  lead.appendedMs = nowMs;
}

/** A peer is spare only if one of no lower rank has the entry, so the next leader never lags. */
export function noteCommitted(core: RaftState, lead: LeaderState): void {
  lead.uncommittedSinceMs = core.now.monoMs;
  const all = lead.direct.map((peer) => progressOf(core, lead, peer));
  const ranks = all.flatMap(({ peer, match }) =>
    match < core.commit ? [] : rankOfPeer(core, peer),
  );
  const bestRank = Math.max(...ranks);
  for (const progress of all)
    progress.isSpare = progress.match < core.commit && rankOfPeer(core, progress.peer) <= bestRank;
}

/** Whether the commit index must now be sent alone. If it can wait, schedules the flush. */
function commitIsDue(core: RaftState, lead: LeaderState, progress: Progress): boolean {
  if (progress.sentCommit >= Math.min(core.commit, progress.match)) return false;
  const waitMs = progress.sentCommit < lead.awaitedIndex ? commitNoticeMs : runNoticeMs;
  progress.commitDueMs = Math.min(progress.commitDueMs ?? Infinity, core.now.monoMs + waitMs);
  if (core.now.monoMs >= progress.commitDueMs) return true;
  lead.flushAtMs = Math.min(lead.flushAtMs, progress.commitDueMs);
  return false;
}

function isOverdue(core: RaftState, progress: Progress, sentMs: Ms): boolean {
  const timeoutMs = Math.max(core.options.timing.heartbeatMs, 3 * (progress.rttMs ?? 0));
  return core.now.monoMs - sentMs >= timeoutMs;
}

/** `made`: the appends of this flush; peers that lack the same get the same one. */
function flushTo(core: RaftState, lead: LeaderState, progress: Progress, made: Append[]): void {
  const nowMs = core.now.monoMs;
  if (progress.mode === 'snapshot') {
    if (nowMs - (progress.waitingSinceMs ?? 0) < snapshotMsMax) return;
    toProbe(progress, progress.match + 1);
  }
  if (progress.next <= core.log.base.index) {
    askSnapshot(core, progress);
    return;
  }
  if (progress.mode === 'probe') {
    const { waitingSinceMs } = progress;
    if (waitingSinceMs !== null && !isOverdue(core, progress, waitingSinceMs)) return;
    progress.waitingSinceMs = nowMs;
    // The first probe may still be on its way, so a repeat carries no entries.
    sendAppend(core, progress, waitingSinceMs === null ? take(core, progress) : [], made);
    return;
  }
  while (progress.next <= core.log.lastIndex && hasWindowSpace(progress)) {
    // The delayed entries will carry the commit index.
    if (gathers(core, lead, progress)) return;
    const entries = take(core, progress);
    sendAppend(core, progress, entries, made);
    const end = present(entries.at(-1), 'an entry to send').index;
    let bytes = 0;
    for (const entry of entries) bytes += entry.data.length;
    noteSent(progress, end, bytes, nowMs);
  }
  if (commitIsDue(core, lead, progress)) sendAppend(core, progress, [], made);
}

const take = (core: RaftState, progress: Progress): Entry[] =>
  core.log.slice(progress.next, core.log.lastIndex, appendEntriesMax, appendBytesMax);

function sendAppend(
  core: RaftState,
  progress: Progress,
  entries: readonly Entry[],
  made: Append[],
): void {
  progress.sentCommit = core.commit;
  progress.commitDueMs = null;
  const prevIndex = progress.next - 1;
  const { length } = entries;
  let append = made.find((one) => one.prevIndex === prevIndex && one.entries.length === length);
  if (!append) {
    append = {
      type: 'append',
      ...header(core),
      prevIndex,
      prevTerm: present(core.log.termAt(prevIndex), `the term of ${prevIndex}`),
      prevHash: present(core.log.hashAt(prevIndex), `the hash of ${prevIndex}`),
      commit: core.commit,
      entries,
    };
    made.push(append);
  }
  send(core, progress.peer, append);
}

function askSnapshot(core: RaftState, progress: Progress): void {
  progress.mode = 'snapshot';
  progress.waitingSinceMs = core.now.monoMs;
  holdLogFor(core, progress.peer);
  core.election.fetchId += 1;
  core.out.sendSnapshots.push({
    to: progress.peer,
    requestId: core.election.fetchId,
    atLeast: core.log.base.index,
  });
}

export function onSnapshotSent(core: RaftState, to: PeerId, ok: boolean): void {
  const progress = core.lead?.progress.get(to);
  if (progress?.mode !== 'snapshot') return;
  // Sent does not mean installed: wait for the peer's acknowledgement, or a few heartbeats.
  const pause = ok ? 20 * core.options.timing.heartbeatMs : 5 * core.options.timing.heartbeatMs;
  progress.waitingSinceMs = core.now.monoMs - snapshotMsMax + pause;
}

/**
 * A heartbeat reply shows that an append has not arrived. It may be lost, or only slower than the
 * heartbeat. An empty append behind it tells which: the peer refuses that one only after a loss.
 */
export function checkForLoss(
  core: RaftState,
  lead: LeaderState,
  progress: Progress,
  received: LogIndex,
): void {
  const oldest = progress.inflight[0];
  lead.dirty = true;
  if (progress.mode !== 'replicate' || !oldest) return;
  if (received >= oldest.end) return;
  if (!isOverdue(core, progress, Math.max(oldest.sentMs, progress.checkedMs))) return;
  progress.checkedMs = core.now.monoMs;
  if (progress.next > core.log.base.index) sendAppend(core, progress, [], []);
}

export function appendAsLeader(
  core: RaftState,
  lead: LeaderState,
  kind: 'empty' | 'config' | 'command',
  data: Uint8Array,
): LogIndex {
  assert(!lead.leaseDropped, 'a log that was handed over grows no more');
  const entry = core.log.append(core.hard.term, kind, data);
  core.out.append(entry);
  noteAppended(core, lead, entry);
  lead.uncommittedBytes += data.length + 64;
  lead.dirty = true;
  return entry.index;
}
