/**
 * Computes how many more voters may fail before the cluster can have no leader. That takes a voter
 * that may lead, with links to a majority.
 */

import type { PeerId } from '#base/brand.ts';
import type { Configuration } from '../consensus/api.ts';
import type { Cut } from './facts.ts';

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

export interface Electorate extends Pick<Configuration, 'voters' | 'outgoing'> {
  /** Without it, every voter may lead. */
  readonly members?: readonly { readonly peerId: PeerId; readonly leads: boolean }[];
}

/** The voters that may lead and have links to a majority. */
export function possibleLeaders(
  electorate: Electorate,
  votes: (peer: PeerId) => boolean,
  cuts: readonly Cut[],
): PeerId[] {
  const { voters, outgoing, members = [] } = electorate;
  const mayLead = (peer: PeerId): boolean =>
    members.find(({ peerId }) => peerId === peer)?.leads ?? true;
  const isCut = (a: PeerId, b: PeerId): boolean =>
    a !== b && cuts.some((cut) => cut.includes(a) && cut.includes(b));
  return [...new Set([...voters, ...(outgoing ?? [])])]
    .filter((peer) => votes(peer) && mayLead(peer))
    .filter((peer) => spareVoters(electorate, (other) => votes(other) && !isCut(peer, other)) >= 0);
}

/** The number of voters that may fail, whichever they are, and still leave a possible leader. */
export function failureTolerance(
  electorate: Electorate,
  votes: (peer: PeerId) => boolean,
  cuts: readonly Cut[] = [],
): number {
  const voting = [...new Set([...electorate.voters, ...(electorate.outgoing ?? [])])].filter(votes);
  const isVoting = (peer: PeerId): boolean => voting.includes(peer);
  const spareLeaders = possibleLeaders(electorate, isVoting, cuts).length - 1;
  const spare = Math.max(0, Math.min(spareVoters(electorate, isVoting), spareLeaders));
  // With all links up, the search below would reach this bound.
  if (cuts.length === 0) return spare;

  /** Whether a leader is left after the loss of any `count` further voters, from `from` on. */
  function survives(lost: readonly PeerId[], count: number, from: number): boolean {
    const isLeft = (peer: PeerId): boolean => voting.includes(peer) && !lost.includes(peer);
    if (count === 0) return possibleLeaders(electorate, isLeft, cuts).length > 0;
    return voting.every((peer, at) => at < from || survives([...lost, peer], count - 1, at + 1));
  }

  let tolerated = 0;
  while (tolerated < spare && survives([], tolerated + 1, 0)) tolerated += 1;
  return tolerated;
}
