/**
 * What others can make this node believe. A member that may not vote tells how it is itself, and
 * nothing of the cluster. It asks, and acknowledges what it got. Whoever has a leecher's
 * certificate would otherwise end any lead with a later term, answer for the leader, or write into
 * the logs of those that pull. And nobody tells of a term that no cluster comes to: terms have an
 * end, and after the last one nobody could be elected.
 */

import type { Ms, Term } from '../base/brand.ts';
import { refill, type TokenBucket } from '../base/token-bucket.ts';
import type { Message } from '../wire/consensus-message.ts';
import type { RaftState } from './state.ts';

/** Answers that tell of the log or of an outcome. */
const testimony: ReadonlySet<Message['type']> = new Set([
  'fetch-reply',
  'propose-reply',
  'read-reply',
]);
/** Answers that tell how the member is; from a later term they would end a lead or a campaign. */
const acknowledgement: ReadonlySet<Message['type']> = new Set([
  'heartbeat-reply',
  'append-reply',
  'pre-vote-reply',
  'vote-reply',
]);

/**
 * One that campaigned before it lost its vote may know a later term than all others, and follows
 * nobody of an earlier one: so a leader gives way to it, by a few terms and seldom.
 */
const termsAheadMax = 1000;
const concedeEveryMs: Ms = 3_600_000;

function concedes({ lead, learning, hard, now }: RaftState, term: Term): boolean {
  if (lead === null || term > hard.term + termsAheadMax) return false;
  if (now.monoMs - learning.concededMs < concedeEveryMs) return false;
  learning.concededMs = now.monoMs;
  return true;
}

export const exceedsRights = (core: RaftState, { type, term }: Message): boolean =>
  testimony.has(type) ||
  (acknowledgement.has(type) && term > core.hard.term && !concedes(core, term));

/** Others may take this node so many terms ahead at once: elections of thousands of years. */
const termsAheadOnce = 1e9;
/** What is used up of them comes back at this pace, at which the terms last for centuries. */
const msPerTerm: Ms = 60_000 / 1e6;

/** What is left of the terms that this node believes. */
export interface TermJumpLimit extends TokenBucket {
  term: Term;
}

export const createTermJumpLimit = (): TermJumpLimit => ({
  left: termsAheadOnce,
  term: 0,
  countedMs: 0,
});

/**
 * Whether no elections lead from this node's term to that one. All believe as much, so whom
 * somebody pushed ahead the others can follow, and a candidate's next term is always within reach.
 * Who comes new believes any: of a cluster that was pushed it could never become a member
 * otherwise.
 */
export function isImpossible({ hard, learning: { belief }, now }: RaftState, term: Term): boolean {
  belief.left -= belief.term === 0 ? 0 : hard.term - belief.term;
  belief.term = hard.term;
  refill(belief, termsAheadOnce, msPerTerm, now.monoMs);
  return hard.term > 0 && term > hard.term + belief.left;
}

/** The latest term that this node would take over from a message, with its entries. */
export function termOf(message: Message): Term {
  const last = 'entries' in message ? message.entries.at(-1) : undefined;
  return Math.max(message.term, last?.term ?? 0);
}
