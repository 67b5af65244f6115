/**
 * Majority arithmetic. Every count in this module goes through this file, so a joint configuration
 * always needs both halves and a learner is never counted.
 */
import type { PeerId } from '#base/brand.ts';
import type { Configuration } from './api.ts';

type Halves = Pick<Configuration, 'voters' | 'outgoing'>;

export type VoteVerdict = 'won' | 'lost' | 'pending';

const majority = (voters: number): number => Math.floor(voters / 2) + 1;

function reachedByHalf(voters: readonly PeerId[], measure: (peer: PeerId) => number): number {
  if (voters.length === 0) return Number.POSITIVE_INFINITY;
  // A descending insertion sort, because this runs several times per step.
  const values: number[] = [];
  for (const voter of voters) {
    const value = measure(voter);
    let at = values.length;
    for (; at > 0 && (values[at - 1] as number) < value; at--)
      values[at] = values[at - 1] as number;
    values[at] = value;
  }
  return values[majority(voters.length) - 1] ?? 0;
}

/** The largest value that a majority (of each half) has reached; 0 without voters. */
export function reached(halves: Halves, measure: (peer: PeerId) => number): number {
  const incoming = reachedByHalf(halves.voters, measure);
  const outgoing = halves.outgoing ? reachedByHalf(halves.outgoing, measure) : incoming;
  const value = Math.min(incoming, outgoing);
  return Number.isFinite(value) || value < 0 ? value : 0;
}

function verdictOfHalf(
  voters: readonly PeerId[],
  answerOf: (peer: PeerId) => boolean | null,
): VoteVerdict {
  let granted = 0;
  let open = 0;
  for (const voter of voters) {
    const answer = answerOf(voter);
    if (answer === true) granted += 1;
    else if (answer === null) open += 1;
  }
  const need = majority(voters.length);
  if (granted >= need) return 'won';
  return granted + open < need ? 'lost' : 'pending';
}

/** Counts yes, no and still open (null) in each half. */
export function verdict(halves: Halves, answerOf: (peer: PeerId) => boolean | null): VoteVerdict {
  const incoming = verdictOfHalf(halves.voters, answerOf);
  if (!halves.outgoing) return incoming;
  const outgoing = verdictOfHalf(halves.outgoing, answerOf);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}

/** The voters of both halves, without duplicates. */
export function votersOf(halves: Halves): PeerId[] {
  return halves.outgoing
    ? [...new Set([...halves.voters, ...halves.outgoing])]
    : [...halves.voters];
}

export const isMember = ({ members }: Pick<Configuration, 'members'>, peer: PeerId): boolean =>
  members.some(({ peerId }) => peerId === peer);

export function isVoter(halves: Halves, peer: PeerId): boolean {
  return halves.voters.includes(peer) || (halves.outgoing?.includes(peer) ?? false);
}
