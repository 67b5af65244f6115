/**
 * Tracks proposals made on this node from acceptance to their single outcome. On the leader they
 * become entries. Other nodes forward them to the leader, and again to each new leader until the
 * deadline; this is safe because a session executes each sequence number once. A proposal that was
 * sent but not answered ends as unknown, never as failed.
 */
import type { LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Propose, ProposeReply } from '#base/wire/cluster/consensus-message.ts';
import type { Outcome, Refusal } from './api.ts';
import type { Origin } from './leader-state.ts';
import { header, type RaftState, send } from './state.ts';

export type ProposalKind = 'command' | 'reconfigure' | 'transfer';

export interface Pending {
  readonly id: number;
  readonly ref: number;
  readonly kind: ProposalKind;
  readonly data: Uint8Array;
  readonly deadlineMs: Ms;
  /** How often it was appended here or sent to a leader; above 0 it may be in a log. */
  attempts: number;
  sentMs: Ms;
  /** The leader and term it was last given to. */
  givenTo: PeerId | null;
  givenTerm: Term;
}

export interface PendingProposals {
  readonly pending: Map<number, Pending>;
  /** Answers to forwarded proposals that wait for the next flush. */
  readonly answers: Map<PeerId, ProposeReply['answers'][number][]>;
  nextId: number;
  bytes: number;
  /** Ids that wait for the next flush to the leader. */
  unsent: number[];
  nextDeadlineMs: Ms;
  resendAtMs: Ms;
  /** A transfer was aborted in this step, so the proposals that it held back go on. */
  isResumed: boolean;
}

/** Proposals of this node that wait for their outcome, and their bytes. */
export const proposalsMax = 8192;
export const proposalBytesMax = 64 * 1024 * 1024;
const itemsPerMessage = 512;
const bytesPerMessage = 1024 * 1024;
/** Half a megabit a second: the slowest link on which a node is still useful. */
const lineBytesPerMs = 64;
/** Caps the assumed transit time, since the message may also have been lost. */
const onItsWayMsMax: Ms = 5000;

/** Ids start at random, so that replies from before a restart do not match new proposals. */
export function createPendingProposals(prng: Prng): PendingProposals {
  const never = Number.POSITIVE_INFINITY;
  return {
    pending: new Map(),
    answers: new Map(),
    nextId: 1 + prng.int(2 ** 31) * 2 ** 20,
    bytes: 0,
    unsent: [],
    nextDeadlineMs: never,
    resendAtMs: never,
    isResumed: false,
  };
}

export function answer(core: RaftState, ref: number, outcome: Outcome): void {
  core.out.outcomes.push({ ref, outcome });
}

/** A refusal means "no effect" only if no earlier attempt can have taken effect. */
export function settleRefused(
  core: RaftState,
  pending: Pending,
  code: Refusal,
  detail: string,
): void {
  if (pending.attempts > 0) settle(core, pending, { type: 'unknown' });
  else settle(core, pending, { type: 'refused', code, detail });
}

function settle(core: RaftState, pending: Pending, outcome: Outcome): void {
  core.pendingProposals.pending.delete(pending.id);
  core.pendingProposals.bytes -= pending.data.length;
  answer(core, pending.ref, outcome);
}

/** Delivers a proposal's outcome to its origin. */
export function settleOrigin(
  core: RaftState,
  origin: Origin,
  outcome:
    | { type: 'applied'; index: LogIndex; term: Term; result: Uint8Array }
    | { type: 'refused'; code: Refusal; detail: string },
): void {
  if (origin.from === null) {
    const pending = core.pendingProposals.pending.get(origin.id);
    if (!pending) return;
    if (outcome.type === 'refused') {
      // An attempt that was accepted and then refused here had no effect.
      pending.attempts -= 1;
      settleRefused(core, pending, outcome.code, outcome.detail);
    } else settle(core, pending, outcome);
    return;
  }
  core.lead?.remote.get(origin.from)?.delete(origin.id);
  const { id } = origin;
  const nothing = { index: 0, term: 0, result: new Uint8Array(), code: '', detail: '' };
  const item =
    outcome.type === 'applied'
      ? {
          ...nothing,
          id,
          status: outcome.type,
          index: outcome.index,
          term: outcome.term,
          result: outcome.result,
        }
      : { ...nothing, id, status: outcome.type, code: outcome.code, detail: outcome.detail };
  const list = core.pendingProposals.answers.get(origin.from);
  if (list) list.push(item);
  else core.pendingProposals.answers.set(origin.from, [item]);
}

function flushAnswers(core: RaftState): void {
  const { answers } = core.pendingProposals;
  if (answers.size === 0) return;
  for (const [to, list] of answers)
    for (let i = 0; i < list.length; i += itemsPerMessage)
      send(core, to, {
        type: 'propose-reply',
        ...header(core),
        answers: list.slice(i, i + itemsPerMessage),
      });
  answers.clear();
}

export function onLeaderLost(core: RaftState): void {
  core.pendingProposals.unsent = [];
  for (const read of core.pendingReads.pending.values())
    if (read.index === null) read.sentTo = null;
}

/** This node no longer leads: its own proposals wait for the next leader. */
export function abandonOwn(core: RaftState): void {
  for (const pending of core.pendingProposals.pending.values()) pending.givenTo = null;
}

/** Sends pending replies and proposals in batches. */
export function flushProposals(core: RaftState): void {
  flushAnswers(core);
  const { pendingProposals, leader } = core;
  if (pendingProposals.unsent.length === 0 || !leader || leader === core.id) return;
  let items: Propose['items'][number][] = [];
  let bytes = 0;
  const flush = (): void => {
    if (items.length > 0) send(core, leader, { type: 'propose', ...header(core), items });
    items = [];
    bytes = 0;
  };
  for (const id of pendingProposals.unsent) {
    const pending = pendingProposals.pending.get(id);
    if (!pending) continue;
    pending.attempts += 1;
    pending.sentMs = core.now.monoMs;
    pending.givenTo = leader;
    pending.givenTerm = core.hard.term;
    items.push({ id, kind: pending.kind, data: pending.data });
    bytes += pending.data.length;
    if (items.length >= itemsPerMessage || bytes >= bytesPerMessage) flush();
  }
  flush();
  pendingProposals.unsent = [];
  const resendAtMs = core.now.monoMs + core.options.timing.electionMsMax;
  pendingProposals.resendAtMs = Math.min(pendingProposals.resendAtMs, resendAtMs);
}

const codes: readonly string[] = [
  'not-leader',
  'no-quorum',
  'overloaded',
  'epoch-mismatch',
  'forbidden',
  'conflict',
  'bad-request',
  'needs-confirmation',
  'stopped',
];
const isRefusal = (code: string): code is Refusal => codes.includes(code);

export function onProposeReply(core: RaftState, from: PeerId, message: ProposeReply): void {
  for (const item of message.answers) {
    const pending = core.pendingProposals.pending.get(item.id);
    if (!pending) continue;
    const { index, term, result, code, detail } = item;
    if (item.status === 'applied') settle(core, pending, { type: 'applied', index, term, result });
    else if (code === 'not-leader') {
      // The node refused it, so the proposal waits for the next leader, or for a resend.
      if (pending.givenTo === from) {
        pending.givenTo = null;
        pending.attempts = Math.max(0, pending.attempts - 1);
      }
    } else {
      if (pending.givenTo === from) pending.attempts -= 1;
      settleRefused(core, pending, isRefusal(code) ? code : 'conflict', detail);
    }
  }
}

/** Expires proposals, and resends those that the leader has not answered. */
export function tickProposals(core: RaftState): void {
  const { pendingProposals } = core;
  const nowMs = core.now.monoMs;
  if (nowMs >= pendingProposals.nextDeadlineMs) expire(core);
  if (nowMs < pendingProposals.resendAtMs) return;
  pendingProposals.resendAtMs = Number.POSITIVE_INFINITY;
  if (!core.leader || core.leader === core.id) return;
  // On a slow link the proposals may still be in transit, and resends would delay all others.
  const onItsWayMs = Math.min(onItsWayMsMax, pendingProposals.bytes / lineBytesPerMs);
  const after = core.options.timing.electionMsMax + onItsWayMs;
  const queued = new Set(pendingProposals.unsent);
  for (const pending of pendingProposals.pending.values()) {
    if (queued.has(pending.id) || pending.kind === 'transfer') continue;
    // A large proposal crosses two links, and its repeat would occupy the first one for as long.
    const dueMs = pending.sentMs + after + (2 * pending.data.length) / lineBytesPerMs;
    if (dueMs <= nowMs) pendingProposals.unsent.push(pending.id);
    else pendingProposals.resendAtMs = Math.min(pendingProposals.resendAtMs, dueMs);
  }
}

function expire(core: RaftState): void {
  const { pendingProposals } = core;
  pendingProposals.nextDeadlineMs = Number.POSITIVE_INFINITY;
  for (const pending of [...pendingProposals.pending.values()]) {
    if (pending.deadlineMs > core.now.monoMs) {
      pendingProposals.nextDeadlineMs = Math.min(
        pendingProposals.nextDeadlineMs,
        pending.deadlineMs,
      );
      continue;
    }
    if (pending.attempts > 0) settle(core, pending, { type: 'unknown' });
    else {
      const detail = core.leader
        ? 'the leader accepted no proposals in time'
        : 'no leader is known';
      settle(core, pending, { type: 'refused', code: 'no-quorum', detail });
    }
  }
}
