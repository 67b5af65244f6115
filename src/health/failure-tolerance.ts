/**
 * Computes how many more voters may fail before the cluster loses its quorum. Being alive is not
 * enough to count: a voter that has stopped voting, is in another epoch, or has a refused
 * certificate already takes part in no decision.
 */
import type { PeerId } from '../base/brand.ts';
import type { ErrorCode } from '../base/error.ts';
import type { Configuration } from '../consensus/api.ts';
import { isVoteless } from '../consensus/voter-liveness.ts';
import type { MemberState } from './rules/watched-member.ts';

export interface Voter {
  readonly state: MemberState;
  /** The codes that it currently reports: its health reasons, and why it can't lead. */
  readonly reported: readonly (string | null)[];
  readonly alarms: readonly string[];
  /** It is in another epoch. */
  readonly strayed: boolean;
  /** Why its certificate is refused now, or null. */
  readonly refusal: ErrorCode | null;
}

export const canVote = ({ state, reported, alarms, strayed, refusal }: Voter): boolean =>
  state === 'alive' &&
  alarms.length === 0 &&
  !strayed &&
  // A voter that this node has not met yet is still known to the others.
  (refusal === null || refusal === 'certificate-missing') &&
  !reported.some(isVoteless);

/**
 * The number of voters beyond a majority; negative without a quorum. In a joint configuration both
 * halves need a majority.
 */
export function spareVoters(
  { voters, outgoing }: Pick<Configuration, 'voters' | 'outgoing'>,
  votes: (peer: PeerId) => boolean,
): number {
  const spare = (half: readonly PeerId[]): number =>
    half.filter(votes).length - (Math.floor(half.length / 2) + 1);
  return Math.min(spare(voters), spare(outgoing ?? voters));
}

export const failureTolerance = (...of: Parameters<typeof spareVoters>): number =>
  Math.max(0, spareVoters(...of));
