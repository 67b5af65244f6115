/**
 * Votes that are given in advance. While a leader still leads and takes writes, the target of its
 * hand-over asks the voters under the leader's consent, and each writes its vote of the next term
 * for it: on disk it has voted, in memory it goes on following the leader. With a majority of such
 * pledges the target leads as soon as the leader says so, without a ballot and its fsyncs.
 *
 * Invariant: a pledge is for the term after this node's own, and is never given to another. It says
 * nothing of logs; the leader does, by its TimeoutNow: the target's log is all of that term.
 */
import type { PeerId, Term } from '../base/brand.ts';
import type { Release } from '../wire/consensus-message.ts';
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

/** The job of a pledge that was found at the start. */
const ofPastLife = 0;

export const releaseOf = (leader: PeerId, term: Term): Release => ({ leader, term });

/** Changes what this node must not forget. */
export function saveHardState(core: RaftState, change: Partial<HardState>): number {
  core.hard = { ...core.hard, ...change };
  const { hard, pledge } = core;
  return core.out.saveHardState(pledge ? pledged(hard, pledge) : hard);
}

/** As if the vote had been given; `before` is where this node still is. */
function pledged(hard: HardState, { term, to }: Pick<AdvanceVote, 'term' | 'to'>): HardState {
  return { ...hard, term, vote: to, before: { term: hard.term, vote: hard.vote } };
}

/**
 * What a restarted node goes on with. Entering the pledged term wrote nothing, so only an entry of
 * it shows that this node was there; without one it follows the leader that it has, as before.
 */
export function recall(stored: HardState, lastTerm: Term): Pick<RaftState, 'hard' | 'pledge'> {
  const { before, ...hard } = stored;
  if (!before || hard.vote === null || lastTerm >= hard.term) return { hard, pledge: null };
  const pledge = { term: hard.term, to: hard.vote, job: ofPastLife };
  return { hard: { ...hard, ...before }, pledge };
}

/** Pledges the vote of `term`; answers the job that writes it, or null if it can't be given. */
export function castAdvanceVote(core: RaftState, to: PeerId, term: Term): number | null {
  if (term !== core.hard.term + 1) return null;
  if (core.pledge) return core.pledge.to === to ? core.pledge.job : null;
  const job = core.out.saveHardState(pledged(core.hard, { term, to }));
  core.pledge = { term, to, job };
  return job;
}

/**
 * The term that this node would stand for: not one whose vote it has pledged to another, nor one
 * that it may have led before a restart.
 */
export function nextTerm(core: RaftState): Term {
  const { hard, pledge, id } = core;
  const free = pledge === null || (pledge.to === id && pledge.job !== ofPastLife);
  return hard.term + (free ? 1 : 2);
}

/**
 * Enters a later term, where a pledged vote is given; answers the job that makes it durable. Who
 * votes or stands against a leader that may be alive has to write it, or would take that leader's
 * entries again after a restart. `settled`: the term has its leader, or the old one gave its lead
 * away and adds nothing to its log, so the pledge is enough.
 */
export function enterTerm(
  core: RaftState,
  term: Term,
  { vote, settled }: { vote: PeerId | null; settled: boolean },
): number {
  const { pledge } = core;
  core.pledge = null;
  if (pledge?.term !== term) return saveHardState(core, { term, vote });
  if (!settled) return saveHardState(core, { term, vote: pledge.to });
  core.hard = { ...core.hard, term, vote: pledge.to };
  return pledge.job;
}

/** The pre-vote that was won for this very hand-over. */
function preparedFor({ election }: RaftState, { leader, term }: Release): Campaign | null {
  const { prepared } = election;
  return prepared?.release?.leader === leader && prepared.release.term === term ? prepared : null;
}

/**
 * The term in which this node stands when it is handed the lead. Those who granted and didn't
 * pledge may have pledged the next term to the target of a hand-over that came to nothing.
 */
export function termOfTransfer(core: RaftState, transfer: Release): Term {
  const prepared = preparedFor(core, transfer);
  const isPledged = (peer: PeerId): boolean => peer === core.id || !!prepared?.pledges.has(peer);
  const enough = prepared === null || verdict(core.log.configuration, isPledged) === 'won';
  return enough ? nextTerm(core) : core.hard.term + 2;
}

/** Counts what was pledged for this very hand-over as votes. */
export function countAdvanceVotes(core: RaftState, campaign: Campaign, transfer: Release): void {
  const prepared = preparedFor(core, transfer);
  // The leader vouches for the log against its own term alone.
  if (prepared?.term !== campaign.term || campaign.term !== transfer.term + 1) return;
  for (const peer of prepared.pledges) {
    const answer = prepared.answers.get(peer);
    if (answer) campaign.answers.set(peer, answer);
  }
  campaign.promiseUntilMs = Math.max(campaign.promiseUntilMs, prepared.promiseUntilMs);
}
