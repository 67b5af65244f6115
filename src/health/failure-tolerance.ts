/**
 * How many voters may still be lost before nothing can be decided any more. Being alive is not
 * enough: who has stopped voting, is in another epoch, or is refused for its certificate takes part
 * in no decision, and to lose it costs nothing.
 */
import type { PeerId } from '../base/brand.ts';
import type { ErrorCode } from '../base/error.ts';
import type { Configuration } from '../consensus/api.ts';
import { isVoteless } from '../consensus/voter-liveness.ts';
import type { MemberState } from './rules/watched-member.ts';

export interface Voter {
  readonly state: MemberState;
  /** What it says of itself now: reasons of its health, and why it can't lead. */
  readonly says: readonly (string | null)[];
  readonly alarms: readonly string[];
  /** It is in another epoch. */
  readonly strayed: boolean;
  /** Why its certificate gives no right now, or null. */
  readonly refusal: ErrorCode | null;
}

export const canVote = ({ state, says, alarms, strayed, refusal }: Voter): boolean =>
  state === 'alive' &&
  alarms.length === 0 &&
  !strayed &&
  // One that this node has not met yet is known to the others.
  (refusal === null || refusal === 'certificate-missing') &&
  !says.some(isVoteless);

/**
 * Voters beyond those that a decision needs; below 0 nothing can be decided. While the voters
 * change, both halves have to agree.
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
