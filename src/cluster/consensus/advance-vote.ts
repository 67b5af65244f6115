/**
 * Advance votes, which make a leadership transfer fast. While the leader still accepts writes, the
 * transfer target runs a pre-vote with the leader's consent, and each voter persists its vote for
 * the target in the next term. On disk the voter has voted; in memory it still follows the leader.
 * With a majority of advance votes, the target leads as soon as it gets TimeoutNow, without a vote
 * round and its fsyncs.
 *
 * Invariant: an advance vote is for the term after this node's own and never goes to a second
 * candidate. It does not compare logs: the leader's TimeoutNow guarantees that the target holds the
 * whole log of that term.
 */

import { assert } from '#base/assert.ts';
import type { PeerId, Term } from '#base/brand.ts';
import type { LeaseRelease } from '#base/wire/cluster/consensus-message.ts';
import type { HardState } from './api.ts';
import type { Campaign } from './ballot.ts';
import { verdict } from './quorum.ts';
import type { RaftState } from './state.ts';

export interface AdvanceVote {
  readonly term: Term;
  readonly to: PeerId;
  /** Durable once this persist job is. */
  readonly job: number;
}

/** The job id of an advance vote that was restored from disk. */
const ofPastLife = 0;

export const releaseOf = (leader: PeerId, term: Term): LeaseRelease => ({ leader, term });

/** Updates and persists the hard state, including any advance vote. Returns the persist job. */
export function saveHardState(core: RaftState, change: Partial<HardState>): number {
  const before = core.hard;
  core.hard = { ...before, ...change };
  const { hard, advanceVote } = core;
  assert(hard.term >= before.term, 'the term never falls');
  const keepsVote = before.vote === null || hard.vote === before.vote;
  assert(hard.term > before.term || keepsVote, 'a node votes once in a term');
  assert(hard.fence >= before.fence, 'the fence never falls');
  return core.out.saveHardState(advanceVote ? withAdvanceVote(hard, advanceVote) : hard);
}

/** The stored form: as if the vote had been cast. `before` holds the actual term and vote. */
function withAdvanceVote(
  hard: HardState,
  { term, to }: Pick<AdvanceVote, 'term' | 'to'>,
): HardState {
  return { ...hard, term, vote: to, before: { term: hard.term, vote: hard.vote } };
}

/**
 * Restores the hard state and the advance vote after a restart. Entering the term of an advance
 * vote writes nothing, so only a log entry of that term proves that this node entered it. Without
 * one, the node keeps following its current leader.
 */
export function recall(stored: HardState, lastTerm: Term): Pick<RaftState, 'hard' | 'advanceVote'> {
  const { before, ...hard } = stored;
  if (!before || hard.vote === null || lastTerm >= hard.term) return { hard, advanceVote: null };
  const advanceVote = { term: hard.term, to: hard.vote, job: ofPastLife };
  return { hard: { ...hard, ...before }, advanceVote };
}

/** Casts an advance vote for `term`. Returns its persist job, or null if it is not allowed. */
export function castAdvanceVote(core: RaftState, to: PeerId, term: Term): number | null {
  if (term !== core.hard.term + 1) return null;
  if (core.advanceVote) return core.advanceVote.to === to ? core.advanceVote.job : null;
  const job = core.out.saveHardState(withAdvanceVote(core.hard, { term, to }));
  core.advanceVote = { term, to, job };
  return job;
}

/**
 * The term in which this node would campaign. It skips a term whose vote it gave to another node in
 * advance, and a term that it may have led before a restart.
 */
export function nextTerm(core: RaftState): Term {
  const { hard, advanceVote, id } = core;
  const free = advanceVote === null || (advanceVote.to === id && advanceVote.job !== ofPastLife);
  return hard.term + (free ? 1 : 2);
}

/**
 * Enters a later term, in which any advance vote for that term becomes the vote. Returns the job
 * that makes this durable. A node that votes or campaigns against a leader that may be alive must
 * persist the term, or it would accept that leader's entries again after a restart. `settled` means
 * that the term has a leader, or that the old leader transferred leadership and appends no more;
 * the stored advance vote is then enough.
 */
export function enterTerm(
  core: RaftState,
  term: Term,
  { vote, settled }: { vote: PeerId | null; settled: boolean },
): number {
  assert(term > core.hard.term, 'a term is entered once');
  const { advanceVote } = core;
  core.advanceVote = null;
  if (advanceVote?.term !== term) return saveHardState(core, { term, vote });
  if (!settled) return saveHardState(core, { term, vote: advanceVote.to });
  core.hard = { ...core.hard, term, vote: advanceVote.to };
  return advanceVote.job;
}

/** The pre-vote that was won for this particular transfer, or null. */
function preparedFor({ election }: RaftState, { leader, term }: LeaseRelease): Campaign | null {
  const { prepared } = election;
  return prepared?.release?.leader === leader && prepared.release.term === term ? prepared : null;
}

/**
 * The term in which this node campaigns when leadership is transferred to it. Voters that granted
 * the pre-vote without an advance vote may have given the next term to the target of a failed
 * transfer.
 */
export function termOfTransfer(core: RaftState, transfer: LeaseRelease): Term {
  const prepared = preparedFor(core, transfer);
  const hasAdvanceVote = (peer: PeerId): boolean =>
    peer === core.id || !!prepared?.advanceVotes.has(peer);
  const enough = prepared === null || verdict(core.log.configuration, hasAdvanceVote) === 'won';
  return enough ? nextTerm(core) : core.hard.term + 2;
}

/** Counts the advance votes for this particular transfer as votes. */
export function countAdvanceVotes(
  core: RaftState,
  campaign: Campaign,
  transfer: LeaseRelease,
): void {
  const prepared = preparedFor(core, transfer);
  // The leader vouches for the target's log only with respect to its own term.
  if (prepared?.term !== campaign.term || campaign.term !== transfer.term + 1) return;
  for (const peer of prepared.advanceVotes) {
    const answer = prepared.answers.get(peer);
    if (answer) campaign.answers.set(peer, answer);
  }
  campaign.promiseUntilMs = Math.max(campaign.promiseUntilMs, prepared.promiseUntilMs);
}
