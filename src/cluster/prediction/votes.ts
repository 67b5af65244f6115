/**
 * Decides which voters count. Being alive is not enough: a voter must have stored entries lately,
 * or have all of them. Only the leader sees that, so it names the others in its health record.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { ErrorCode } from '#base/error.ts';
import type { Status } from '../consensus/api.ts';
import { votersOf } from '../consensus/quorum.ts';
import { promiseLengthMs } from '../consensus/timing.ts';
import { behindMax, isVoteless } from '../consensus/voter-liveness.ts';
import { type Cut, type Facts, noFacts, type Voter } from './facts.ts';

/** A voter that neither answers the leader nor stores its entries for this long does not count. */
export const stalledMsMin: Ms = 10_000;
/** A planned stop does not rely on a voter that has left entries waiting for this long. */
const lateMsMin: Ms = 3000;

/** What any node knows of a voter, from its own links and the voter's health record. */
export interface Sighting {
  readonly isAlive: boolean;
  /** The codes of its health reasons. */
  readonly reported: readonly string[];
  readonly alarms: readonly string[];
  /** It is in another epoch, or its clock is too far off for consensus frames to pass. */
  readonly isShutOut: boolean;
  /** Why its certificate is refused now, or null. */
  readonly refusal: ErrorCode | null;
  readonly seemsFit: boolean;
}

export type ConsensusFacts = Pick<
  Status,
  'id' | 'state' | 'leader' | 'configuration' | 'progress' | 'commitIndex' | 'cannotLeadReason'
>;

export interface VoteEvidence {
  readonly consensus: ConsensusFacts;
  readonly nowMs: Ms;
  readonly leaseMs: Ms;
  readonly cuts: readonly Cut[];
  readonly sightingOf: (peer: PeerId) => Sighting;
  /** The stalled voters in the health record of the leader, if that is another node. */
  readonly namedByLeader: readonly PeerId[];
}

type Progress = Status['progress'][number];

/** A voter that reports an old log may need minutes for a few large entries on a thin link. */
const seemsToVote = ({ isAlive, reported, alarms, isShutOut, refusal }: Sighting): boolean =>
  isAlive &&
  alarms.length === 0 &&
  !isShutOut &&
  // A voter that this node has not met yet is still known to the others.
  (refusal === null || refusal === 'certificate-missing') &&
  !reported.some((code) => isVoteless(code) || code === 'log-behind');

const stalledMsOf = ({ lastAckMs, stuckSinceMs }: Progress, nowMs: Ms): Ms =>
  nowMs - Math.min(lastAckMs, stuckSinceMs ?? nowMs);

/**
 * The voters that have long stored nothing of what the leader sends. Empty on any other node. One
 * that is cut off from the leader is left out, since it may work well with another leader.
 */
export function stalledVoters(
  { id, progress, configuration }: ConsensusFacts,
  cuts: readonly Cut[],
  nowMs: Ms,
): PeerId[] {
  const voters = votersOf(configuration);
  return progress
    .filter((one) => voters.includes(one.peer) && stalledMsOf(one, nowMs) >= stalledMsMin)
    .map(({ peer }) => peer)
    .filter((peer) => !cuts.some((cut) => cut.includes(peer) && cut.includes(id)));
}

function isSettled(progress: Progress, { consensus, leaseMs, nowMs }: VoteEvidence): boolean {
  const { match, cannotLead, lastAckMs, steadySinceMs } = progress;
  if (cannotLead === 'unheard' || nowMs - lastAckMs > leaseMs) return false;
  // One that has just restarted is bound by a promise that it does not remember.
  const steadyMs = steadySinceMs === null ? 0 : nowMs - steadySinceMs;
  const isFree = cannotLead !== null || steadyMs >= promiseLengthMs(leaseMs);
  const isLate = stalledMsOf(progress, nowMs) >= lateMsMin;
  return isFree && !isLate && consensus.commitIndex - match <= behindMax;
}

/** The facts of the election, without copies and daemons. */
export function electionFactsOf(evidence: VoteEvidence): Facts {
  const { consensus, cuts, nowMs } = evidence;
  const { configuration, id: self } = consensus;
  const stalled = [...stalledVoters(consensus, cuts, nowMs), ...evidence.namedByLeader];

  function stateOf(peer: PeerId): Pick<Voter, 'vote' | 'isFit'> {
    const sighting = evidence.sightingOf(peer);
    const progress = consensus.progress.find((one) => one.peer === peer);
    const obstacle = peer === self ? consensus.cannotLeadReason : progress?.cannotLead;
    const isFit = obstacle === undefined ? sighting.seemsFit : obstacle === null;
    if (!seemsToVote(sighting) || isVoteless(obstacle ?? null) || stalled.includes(peer))
      return { vote: 'none', isFit };
    if (peer === self || consensus.state !== 'leader') return { vote: 'counts', isFit };
    return { vote: progress && isSettled(progress, evidence) ? 'counts' : 'settles', isFit };
  }

  const voters = votersOf(configuration).map((peerId): Voter => {
    const member = configuration.members.find((one) => one.peerId === peerId);
    return { peerId, rank: member?.rank ?? 0, leads: member?.leads ?? true, ...stateOf(peerId) };
  });
  const halves = { voters: configuration.voters, outgoing: configuration.outgoing };
  return { ...noFacts, halves, leader: consensus.leader, voters, cuts };
}
