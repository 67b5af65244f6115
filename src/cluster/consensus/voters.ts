/**
 * The automatic voter rule: a pure function that picks the next voter set from the members that are
 * eligible, responsive and caught up. It makes one change at a time. The set never shrinks by
 * itself, and the leader is never displaced. At most one witness votes, and no rank displaces it.
 * Besides the leader, one voter that may lead always stays, even a dead one; without it the cluster
 * could not recover from losing the leader. If the live members allow a set that survives the loss
 * of any one zone, zones count before ranks.
 */
import type { PeerId } from '#base/brand.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { canSpread, crowdingOf } from './voter-zones.ts';

export interface Candidate {
  /** Responsive and able to vote within the grace period. */
  readonly alive: boolean;
  /** A standby that may be promoted now: its durable log is near enough. */
  readonly ready: boolean;
  /** Continuously responsive, caught up and able to lead for the hold time. */
  readonly steady: boolean;
}

export interface VoterInput {
  readonly members: readonly Certificate[];
  readonly voters: readonly PeerId[];
  readonly leader: PeerId;
  stateOf(peer: PeerId): Candidate;
}

export interface VoterChange {
  readonly voters: readonly PeerId[];
  readonly reason: 'grow' | 'replace-dead' | 'spread' | 'displace';
}

/** How many voters a number of eligible members gets. */
export function votersFor(eligible: number): number {
  if (eligible >= 7) return 7;
  if (eligible >= 5) return 5;
  if (eligible >= 3) return 3;
  return eligible;
}

/** Members that may vote; of several witnesses one counts. */
export function eligibleOf(members: readonly Certificate[]): number {
  const voting = members.filter((member) => member.votes);
  const witnesses = voting.filter((member) => member.role === 'witness').length;
  return voting.length - Math.max(0, witnesses - 1);
}

/**
 * Four voters tolerate one failure, as three do. The fourth is more useful as a standby, which
 * replaces the first failed voter before a second fails. Two are allowed as the step from one to
 * three.
 */
const isOneTooMany = (voters: number): boolean => voters > 2 && voters % 2 === 0;

/** A voter that may lead is worth more than one that may not, whatever their ranks. */
const worthOver = (a: Certificate, b: Certificate): number =>
  Number(a.leads) - Number(b.leads) || a.rank - b.rank;

const better = (a: Certificate, b: Certificate): number =>
  worthOver(b, a) || (a.peerId < b.peerId ? -1 : 1);

/** The next change of the voter set, or null when it is as the rule wants it. */
export function nextVoters(input: VoterInput): VoterChange | null {
  const { members, voters, stateOf } = input;
  const standbys = members
    .filter((member) => member.votes && !voters.includes(member.peerId))
    .filter((member) => stateOf(member.peerId).alive && stateOf(member.peerId).ready)
    .sort(better);
  // Every change promotes a standby, and usually there is none.
  if (standbys.length === 0) return null;
  const byId = new Map(members.map((member) => [member.peerId, member]));
  const inSet = voters.flatMap((peer) => byId.get(peer) ?? []).sort(better);
  const hasWitness = inSet.some((member) => member.role === 'witness');
  const choice = { ...input, inSet, standbys, crowdingBy: crowdingRule(input, inSet, standbys) };
  return (
    grow(input, standbys, hasWitness) ?? replaceDead(choice) ?? spread(choice) ?? displace(choice)
  );
}

interface Choice extends VoterInput {
  /** The voters, and below the standbys that may be promoted, each with the best first. */
  readonly inSet: readonly Certificate[];
  readonly standbys: readonly Certificate[];
  /** How a swap changes the crowding of zones; 0 while the zones allow no safe set. */
  crowdingBy(out: Certificate, into: Certificate): number;
}

function crowdingRule(
  { stateOf }: VoterInput,
  inSet: readonly Certificate[],
  standbys: readonly Certificate[],
): Choice['crowdingBy'] {
  const live = [...inSet.filter(({ peerId }) => stateOf(peerId).alive), ...standbys];
  const witness = live.find(({ role }) => role === 'witness');
  const candidates = live.filter((one) => one.role !== 'witness' || one === witness);
  if (!canSpread(candidates, inSet.length)) return () => 0;
  const before = crowdingOf(inSet);
  return (out, into) => crowdingOf(inSet.map((one) => (one === out ? into : one))) - before;
}

function grow(
  { members, voters }: VoterInput,
  standbys: readonly Certificate[],
  hasWitness: boolean,
): VoterChange | null {
  const target = votersFor(eligibleOf(members));
  const chosen: PeerId[] = [];
  let witness = hasWitness;
  for (const { peerId, role } of standbys) {
    if (voters.length + chosen.length >= target) break;
    if (role === 'witness' && witness) continue;
    if (role === 'witness') witness = true;
    chosen.push(peerId);
  }
  if (isOneTooMany(voters.length + chosen.length)) chosen.pop();
  // With only a leader and a witness, the witness is just one more machine that must not fail.
  if (voters.length + chosen.length === 2 && witness) return null;
  return chosen.length > 0 ? { voters: [...voters, ...chosen], reason: 'grow' } : null;
}

const swap = (voters: readonly PeerId[], out: PeerId, into: PeerId): PeerId[] =>
  voters.map((peer) => (peer === out ? into : peer));

/** The number of voters besides the leader that may lead. */
const heirsIn = (voters: readonly Certificate[], leader: PeerId): number =>
  voters.filter(({ peerId, leads }) => leads && peerId !== leader).length;

/** Whether the swap leaves at most one witness, and keeps a voter that could follow the leader. */
function isAllowed({ inSet, leader }: Choice, out: Certificate, into: Certificate): boolean {
  const otherWitness = inSet.some((item) => item.role === 'witness' && item !== out);
  const heirStays = !out.leads || heirsIn(inSet, leader) > 1;
  return (into.role !== 'witness' || !otherWitness) && (into.leads || heirStays);
}

function replaceDead(choice: Choice): VoterChange | null {
  const { voters, inSet, standbys, leader, stateOf, crowdingBy } = choice;
  const dead = inSet.findLast(({ peerId }) => peerId !== leader && !stateOf(peerId).alive);
  if (!dead) return null;
  const [standby] = standbys
    .filter((item) => isAllowed(choice, dead, item))
    .sort((a, b) => crowdingBy(dead, a) - crowdingBy(dead, b));
  if (!standby) return null;
  return { voters: swap(voters, dead.peerId, standby.peerId), reason: 'replace-dead' };
}

/** Swaps the best standby that `fits` a live voter for the lowest such voter. */
function firstSwap(
  { voters, inSet, standbys, leader, stateOf }: Choice,
  reason: VoterChange['reason'],
  fits: (out: Certificate, into: Certificate) => boolean,
): VoterChange | null {
  const live = inSet.filter(({ peerId }) => peerId !== leader && stateOf(peerId).alive);
  for (const into of standbys) {
    const out = live.findLast((voter) => fits(voter, into));
    if (out) return { voters: swap(voters, out.peerId, into.peerId), reason };
  }
  return null;
}

/** A voter that outranks the leader stays, so that it can take over. */
function spread(choice: Choice): VoterChange | null {
  const { inSet, leader, stateOf, crowdingBy } = choice;
  const leading = inSet.find(({ peerId }) => peerId === leader);
  if (!leading) return null;
  // A member that may not lead never counts as steady.
  const isSettled = ({ peerId, leads }: Certificate): boolean => !leads || stateOf(peerId).steady;
  return firstSwap(
    choice,
    'spread',
    (out, into) =>
      isSettled(into) &&
      worthOver(out, leading) <= 0 &&
      isAllowed(choice, out, into) &&
      crowdingBy(out, into) < 0,
  );
}

/**
 * A standby that outranks every voter gets a vote even if it crowds a zone, so that it can lead.
 */
function displace(choice: Choice): VoterChange | null {
  const { inSet, stateOf, crowdingBy } = choice;
  const outranks = (out: Certificate, into: Certificate): boolean =>
    out.role !== 'witness' &&
    into.role !== 'witness' &&
    stateOf(into.peerId).steady &&
    worthOver(into, out) > 0;
  const isBest = (into: Certificate): boolean => inSet.every((one) => worthOver(into, one) > 0);
  return (
    firstSwap(
      choice,
      'displace',
      (out, into) => outranks(out, into) && crowdingBy(out, into) <= 0,
    ) ?? firstSwap(choice, 'displace', (out, into) => outranks(out, into) && isBest(into))
  );
}

/**
 * The voters after `peer` is removed. Another voter is removed too if `votersFor` allows fewer, or
 * if the number would be even and no standby can be promoted: a dead voter first, otherwise the
 * lowest. `question.members` are the members after the change.
 */
export function votersWithout(input: VoterInput, peer: PeerId): PeerId[] {
  const { members, voters, leader, stateOf } = input;
  const left = voters.filter((voter) => voter !== peer);
  // An even number that an operator chose is kept when a non-voter leaves.
  const spare = left.length < voters.length && isOneTooMany(left.length);
  const grows = spare && nextVoters({ ...input, voters: left })?.reason === 'grow';
  const target = Math.max(1, votersFor(eligibleOf(members)));
  const most = Math.min(target, spare && !grows ? left.length - 1 : left.length);
  const byId = new Map(members.map((member) => [member.peerId, member]));
  const others = left
    .filter((voter) => voter !== leader)
    .flatMap((voter) => byId.get(voter) ?? [])
    .sort(better);
  while (left.length > most) {
    const isOnlyHeir = ({ leads }: Certificate) => leads && heirsIn(others, leader) === 1;
    // If no voter is dead this is -1, which selects the last and lowest.
    const worst = others.findLastIndex((one) => !stateOf(one.peerId).alive && !isOnlyHeir(one));
    const [out] = others.splice(worst, 1);
    if (!out) break;
    left.splice(left.indexOf(out.peerId), 1);
  }
  // As in `grow`, a witness does not vote if the leader is the only other voter.
  const [last] = others;
  const isPair = left.length === 2 && left.length < voters.length && last?.role === 'witness';
  if (!isPair || nextVoters({ ...input, voters: left })?.reason === 'grow') return left;
  return left.filter((voter) => voter !== last.peerId);
}
