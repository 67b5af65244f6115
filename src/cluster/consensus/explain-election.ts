/**
 * Explains from a stored ballot why one node leads and the others do not. It recounts the votes
 * with the rule that the election used, and derives each voter's disqualifier from what the
 * candidate knew about it. Every answer is a code, not prose.
 */
import type { PeerId, Term } from '#base/brand.ts';
import { count } from './ballot.ts';
import type { Ballot } from './event.ts';
import { isVoter, type VoteVerdict, votersOf } from './quorum.ts';

/** Repeats the count from what the ballot recorded. */
export function recount(ballot: Ballot): VoteVerdict {
  const { voters, outgoing, answers, vetoes, patience, endedMs } = ballot;
  const campaign = {
    answers: new Map(answers.map((answer) => [answer.from, answer])),
    vetoes: new Map(vetoes.map(({ from, atMs, followed }) => [from, { atMs, followed }])),
  };
  const then = { ...patience, nowMs: endedMs, silent: () => false };
  return count(campaign, { voters, outgoing }, then);
}

/** Codes that a voter reports about itself (`draining`, `disk-full`, ...) pass through as is. */
export type WhyNotCode =
  | 'won'
  | 'lost' // it campaigned and did not get a majority
  | 'role' // it may never lead
  | 'not-a-voter'
  | 'unreachable' // its link to the winner was closed
  | 'silent' // it had not answered when the majority was there
  | 'log' // it lacked entries
  | 'rank' // the winner's is higher
  | 'peer-id' // equal rank, the winner's id comes first
  | 'veto-void' // it vetoed and did not campaign in time
  | 'handed-over' // the previous leader chose the winner
  | 'asked-later' // as good as the winner, which asked first
  | (string & {});

export interface WhyNot {
  readonly peer: PeerId;
  readonly term: Term;
  readonly winner: PeerId;
  readonly code: WhyNotCode;
}

const isBehind = (a: Pick<Ballot, 'lastTerm' | 'lastIndex'>, b: typeof a): boolean =>
  a.lastTerm < b.lastTerm || (a.lastTerm === b.lastTerm && a.lastIndex < b.lastIndex);

/** Why `peer` did not win this ballot; `mayLead` comes from its current member record. */
export function whyNotIn(ballot: Ballot, peer: PeerId, mayLead: boolean): WhyNotCode {
  const { candidate, candidateRank, standings } = ballot;
  if (peer === candidate) return ballot.won ? 'won' : 'lost';
  const known = standings.find((one) => one.peer === peer);
  if (!(known?.leads ?? mayLead)) return 'role';
  if (!isVoter(ballot, peer)) return 'not-a-voter';
  const answer = ballot.answers.find((one) => one.from === peer);
  if (!answer && ballot.linksClosed.includes(peer)) return 'unreachable';
  if (answer?.cannotLead) return answer.cannotLead;
  if (answer && isBehind(answer, ballot)) return 'log';
  const rank = known?.rank ?? answer?.rank ?? 0;
  if (rank < candidateRank) return 'rank';
  if (ballot.transfer) return 'handed-over';
  if (!answer) return 'silent';
  if (rank === candidateRank && candidate < peer) return 'peer-id';
  return answer.code === 'veto' ? 'veto-void' : 'asked-later';
}

export interface ElectionReport {
  readonly ballot: Ballot;
  /** The result of the recount; `agrees` is true if it matches the recorded outcome. */
  readonly recount: VoteVerdict;
  readonly agrees: boolean;
  readonly granted: readonly PeerId[];
  readonly refused: readonly { readonly peer: PeerId; readonly code: string }[];
  readonly others: readonly WhyNot[];
}

export function reportOf(ballot: Ballot): ElectionReport {
  const again = recount(ballot);
  const { term, candidate } = ballot;
  const others = votersOf(ballot)
    .filter((peer) => peer !== candidate)
    .map((peer) => ({ peer, term, winner: candidate, code: whyNotIn(ballot, peer, true) }));
  return {
    ballot,
    others,
    recount: again,
    agrees: ballot.won ? again === 'won' : again !== 'won' || ballot.heldBack,
    granted: ballot.answers.flatMap(({ from, granted }) => (granted ? [from] : [])),
    refused: ballot.answers.flatMap(({ from, granted, code }) =>
      granted ? [] : [{ peer: from, code }],
    ),
  };
}

export interface LeaderReport {
  readonly leader: PeerId;
  readonly term: Term;
  /** Null if this node lacks the term's ballot (so far), or the leader bootstrapped the cluster. */
  readonly election: ElectionReport | null;
}
