/**
 * Linearizable reads (Raft's ReadIndex). The leader records its commit index and answers only after
 * a later heartbeat round has confirmed that it still leads. It must first have committed an entry
 * of its own term. The requesting node answers its caller once it has applied up to that index.
 */

import { assert } from '#base/assert.ts';
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Read, ReadReply } from '#base/wire/cluster/consensus-message.ts';
import { beat } from './heartbeats.ts';
import type { LeaderState, Origin } from './leader-state.ts';
import { quorumRound } from './lease.ts';
import { header, type RaftState, send } from './state.ts';

interface PendingRead {
  readonly id: number;
  readonly ref: number;
  readonly deadlineMs: Ms;
  sentTo: PeerId | null;
  sentMs: Ms;
  index: LogIndex | null;
}

export interface PendingReads {
  readonly pending: Map<number, PendingRead>;
  nextId: number;
  nextDeadlineMs: Ms;
  /** Some read may have to be sent, or may have become ready. */
  dirty: boolean;
}

/** Reads of this node, and reads that wait on a leader. */
const readsMax = 8192;
const leaderReadsMax = 32_768;
/** Reads in one message; the decoder takes no more than 4096. */
const idsMax = 1024;
/** Confirmation rounds in flight; more reads share the next one. */
const roundsInFlightMax = 4;

export function createPendingReads(prng: Prng): PendingReads {
  return {
    pending: new Map(),
    nextId: 1 + prng.int(2 ** 31) * 2 ** 20,
    nextDeadlineMs: Number.POSITIVE_INFINITY,
    dirty: false,
  };
}

export function startRead(core: RaftState, ref: number, deadlineMs: Ms): void {
  const { pendingReads } = core;
  if (pendingReads.pending.size >= readsMax) {
    const detail = `${pendingReads.pending.size} reads are pending on this node`;
    core.out.reads.push({ ref, outcome: { type: 'refused', code: 'overloaded', detail } });
    return;
  }
  const id = pendingReads.nextId;
  pendingReads.nextId += 1;
  pendingReads.nextDeadlineMs = Math.min(pendingReads.nextDeadlineMs, deadlineMs);
  pendingReads.pending.set(id, { id, ref, deadlineMs, sentTo: null, sentMs: 0, index: null });
  pendingReads.dirty = true;
}

/** This node no longer leads: its own reads are resent to the next leader. */
export function abandonOwnReads(core: RaftState): void {
  for (const read of core.pendingReads.pending.values())
    if (read.index === null) read.sentTo = null;
  core.pendingReads.dirty = true;
}

export function onRead(core: RaftState, from: PeerId, message: Read): void {
  const { lead } = core;
  if (!lead || lead.reads.length + message.ids.length > leaderReadsMax) {
    const ids = [...message.ids];
    send(core, from, { type: 'read-reply', ...header(core), ids, index: null });
    return;
  }
  for (const id of message.ids) enqueue(lead, { from, id });
  // The round's heartbeat carries the commit index, but may skip this peer or overtake its entries.
  lead.awaitedIndex = core.log.lastIndex;
  lead.dirty = true;
}

function enqueue(lead: LeaderState, origin: Origin): void {
  lead.reads.push({ origin, round: null, index: 0 });
}

export function onReadReply(core: RaftState, from: PeerId, message: ReadReply): void {
  for (const id of message.ids) {
    const read = core.pendingReads.pending.get(id);
    if (!read || read.index !== null || read.sentTo !== from) continue;
    if (message.index === null) continue;
    read.index = message.index;
  }
  core.pendingReads.dirty = true;
}

/** Called once per `ready`: forwards reads, starts rounds and answers the reads that are ready. */
export function flushReads(core: RaftState): void {
  const { pendingReads, leader, lead } = core;
  if (pendingReads.dirty) {
    pendingReads.dirty = false;
    const ids: number[] = [];
    for (const read of [...pendingReads.pending.values()]) {
      if (read.index !== null) answerIfApplied(core, read);
      else if (leader && read.sentTo === null) {
        read.sentTo = leader;
        read.sentMs = core.now.monoMs;
        if (lead) enqueue(lead, { from: null, id: read.id });
        else ids.push(read.id);
      }
    }
    if (leader)
      for (const part of parts(ids))
        send(core, leader, { type: 'read', ...header(core), ids: part });
  }
  if (lead && lead.reads.length > 0) startRound(core, lead);
}

/** Splits ids into batches that fit one message. */
export function parts(ids: readonly number[]): number[][] {
  const found: number[][] = [];
  for (let i = 0; i < ids.length; i += idsMax) found.push(ids.slice(i, i + idsMax));
  return found;
}

function answerIfApplied(core: RaftState, read: PendingRead): void {
  if (read.index === null || core.applied < read.index) return;
  core.pendingReads.pending.delete(read.id);
  core.out.reads.push({ ref: read.ref, outcome: { type: 'ready', index: read.index } });
}

function startRound(core: RaftState, lead: LeaderState): void {
  if (!lead.committedOwn) return;
  const open = lead.reads.some((read) => read.round === null);
  if (open && lead.round - quorumRound(core, lead) < roundsInFlightMax) {
    beat(core, lead);
    for (const read of lead.reads) {
      if (read.round !== null) continue;
      assert(core.commit >= lead.termStart, 'a read sees all entries of earlier terms');
      read.round = lead.round;
      read.index = core.commit;
    }
  }
  resolveReads(core, lead);
}

/** Answers the reads whose round a majority has acknowledged. */
export function resolveReads(core: RaftState, lead: LeaderState): void {
  if (lead.reads.length === 0) return;
  const round = quorumRound(core, lead);
  const first = lead.reads[0];
  if (!first || first.round === null || first.round > round) return;
  const answers = new Map<string, { to: PeerId; index: LogIndex; ids: number[] }>();
  const waiting: typeof lead.reads = [];
  for (const read of lead.reads) {
    const { origin, index } = read;
    if (read.round === null || read.round > round) waiting.push(read);
    else if (origin.from === null) {
      const own = core.pendingReads.pending.get(origin.id);
      if (own) own.index = index;
      core.pendingReads.dirty = true;
    } else {
      const key = `${index} ${origin.from}`;
      const answer = answers.get(key);
      if (answer) answer.ids.push(origin.id);
      else answers.set(key, { to: origin.from, index, ids: [origin.id] });
    }
  }
  lead.reads = waiting;
  for (const { to, index, ids } of answers.values())
    for (const part of parts(ids))
      send(core, to, { type: 'read-reply', ...header(core), ids: part, index });
  if (core.pendingReads.dirty) flushReads(core);
}

/** Expires reads, and resends those that the leader has not answered. */
export function tickReads(core: RaftState): void {
  const { pendingReads } = core;
  const nowMs = core.now.monoMs;
  if (pendingReads.pending.size === 0) {
    pendingReads.nextDeadlineMs = Number.POSITIVE_INFINITY;
    return;
  }
  if (nowMs >= pendingReads.nextDeadlineMs) {
    pendingReads.nextDeadlineMs = Number.POSITIVE_INFINITY;
    for (const read of [...pendingReads.pending.values()]) {
      if (read.deadlineMs > nowMs) {
        pendingReads.nextDeadlineMs = Math.min(pendingReads.nextDeadlineMs, read.deadlineMs);
        continue;
      }
      pendingReads.pending.delete(read.id);
      const detail = core.leader ? 'the leader did not answer in time' : 'no leader is known';
      const outcome = { type: 'refused', code: 'no-quorum', detail } as const;
      core.out.reads.push({ ref: read.ref, outcome });
    }
  }
  const repeatMs = core.options.timing.electionMsMin;
  for (const read of pendingReads.pending.values()) {
    if (read.index !== null || read.sentTo === null || read.sentTo === core.id) continue;
    if (nowMs - read.sentMs < repeatMs) continue;
    read.sentTo = null;
    pendingReads.dirty = true;
  }
}
