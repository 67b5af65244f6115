/**
 * Limits what peers can make this node believe.
 *
 * A member that may not vote can send requests and acknowledgements, but cannot report cluster
 * state. Otherwise any holder of a leecher certificate could depose a leader with a later term,
 * answer in the leader's name, or write into the logs of pulling nodes.
 *
 * No peer may announce a term that elections cannot have reached. Terms are finite, and no leader
 * could be elected after the last one.
 */

import type { Ms, Term } from '#base/brand.ts';
import { refill, type TokenBucket } from '#base/token-bucket.ts';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import type { RaftState } from './state.ts';

/** Replies that report log contents or an outcome. */
const testimony: ReadonlySet<Message['type']> = new Set([
  'fetch-reply',
  'propose-reply',
  'read-reply',
]);
/** Replies about the member's own state. With a later term they depose a leader or candidate. */
const acknowledgement: ReadonlySet<Message['type']> = new Set([
  'heartbeat-reply',
  'append-reply',
  'pre-vote-reply',
  'vote-reply',
]);

/**
 * A member that campaigned before it lost its vote may have the highest term, and would follow no
 * leader of an earlier one. So a leader yields to it, but rarely and by a bounded number of terms.
 */
const termsAheadMax = 1000;
const concedeEveryMs: Ms = 3_600_000;

function concedes({ lead, learner, hard, now }: RaftState, term: Term): boolean {
  if (lead === null || term > hard.term + termsAheadMax) return false;
  if (now.monoMs - learner.concededMs < concedeEveryMs) return false;
  learner.concededMs = now.monoMs;
  return true;
}

export const exceedsRights = (core: RaftState, { type, term }: Message): boolean =>
  testimony.has(type) ||
  (acknowledgement.has(type) && term > core.hard.term && !concedes(core, term));

/** The largest jump in terms that peers can cause at once: thousands of years of elections. */
const termsAheadOnce = 1e9;
/** The budget refills at this rate, at which the terms last for centuries. */
const msPerTerm: Ms = 60_000 / 1e6;

/** The remaining budget for term jumps. */
export interface TermJumpLimit extends TokenBucket {
  term: Term;
}

export const createTermJumpLimit = (): TermJumpLimit => ({
  tokens: termsAheadOnce,
  term: 0,
  countedMs: 0,
});

/**
 * Whether `term` is too far ahead of this node's term to be real. All nodes have the same budget,
 * so they can follow a node that was pushed ahead, and a candidate's next term is always within
 * reach. A new node accepts any term; otherwise it could not join a cluster that was pushed ahead.
 */
export function isImpossible(
  { hard, learner: { termJumpLimit }, now }: RaftState,
  term: Term,
): boolean {
  termJumpLimit.tokens -= termJumpLimit.term === 0 ? 0 : hard.term - termJumpLimit.term;
  termJumpLimit.term = hard.term;
  refill(termJumpLimit, { capacity: termsAheadOnce, intervalMs: msPerTerm }, now.monoMs);
  return hard.term > 0 && term > hard.term + termJumpLimit.tokens;
}

/** The highest term that this node would adopt from a message, including its entries. */
export function termOf(message: Message): Term {
  const last = 'entries' in message ? message.entries.at(-1) : undefined;
  return Math.max(message.term, last?.term ?? 0);
}
