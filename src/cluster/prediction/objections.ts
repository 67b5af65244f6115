/**
 * The policy of a planned stop: the others keep a quorum, another node can lead, every pin that the
 * member holds has enough verified copies elsewhere, new writes still get theirs, and another
 * member's daemon does the work of its own. Each failed condition has its own reason code.
 */

import type { CidText, PeerId } from '#base/brand.ts';
import { unknownCopyText } from '#base/wording/copy-text.ts';
import { daemonTitle } from '#base/wording/daemon-text.ts';
import { plural } from '#base/words.ts';
import type { Facts, Gone, Holding, Voter } from './facts.ts';
import { outcomeOf, type Prediction, pinsOf } from './outcome.ts';
import { shortagesOf, shortageText, type WriteFacts } from './writes.ts';

export interface Objection {
  readonly code:
    | 'not-a-member'
    | 'voters-changing' // a joint change is under way: both halves would have to be counted
    | 'quorum' // too few voters would be responsive and caught up
    | 'no-heir' // it leads, and nobody else could
    | 'not-reported' // it has not yet reported its pins to the leader
    | 'rehashing' // the copies that would stay are still being re-hashed
    | 'pins' // pins would fall below their minimum
    | 'writes' // too few other nodes could take the copies of a write
    | 'writes-waiting' // the same, but only until members that are down have returned
    | 'last-daemon' // the same daemon serves on no other member
    | 'daemon-starting'; // the same, but another member's is starting or catching up
  readonly detail: string;
}

/** A last state of a name. No other node has it or its successor. */
export interface SoleState {
  readonly name: string;
  readonly cid: CidText;
}

/** What the leader has found out about the copies of the member. */
export interface StopFindings {
  /**
   * Its pins, each with the copies that it needs elsewhere as its `min`. null until the leader has
   * the member's full report.
   */
  readonly held: readonly Holding[] | null;
  /** Why `held` is null, if the member has said so. */
  readonly cause?: string;
  /** Pins whose rules match too few other nodes, so that they can't leave this one. */
  readonly bound?: number;
  /** Pins whose other copies are still being re-hashed. */
  readonly unproved?: number;
  /** Its last states of names that no staying node replaces. */
  readonly soleStates?: readonly SoleState[];
}

export interface StopQuestion {
  readonly peer: PeerId;
  readonly isMember: boolean;
  /** The facts of the election, from the leader's view. */
  readonly facts: Facts;
  readonly copies: StopFindings;
  /** Left out if the asker accepts that writes fail. */
  readonly writes?: WriteFacts | undefined;
  readonly nameOf: (peer: PeerId) => string;
}

/** Pins that are named in a reason; the rest are counted. */
const namedMax = 5;

export const boundText = (pins: number): string =>
  `the rules of ${plural(pins, 'pin')} match too few other nodes`;

export function soleStateText({ name, cid }: SoleState): string {
  return (
    `it has a state of @${name}, ${cid}, and no other node has that or a later one; ` +
    `start the other holders, or wait for its copies ('bellwether pin status ${cid}')`
  );
}

function quorumText({ facts, nameOf }: StopQuestion, { voting }: Prediction): string {
  const { voters } = facts.halves;
  const left = voters.filter((voter) => voting.includes(voter)).length;
  const quorum = Math.floor(voters.length / 2) + 1;
  if (left < quorum || facts.cuts.length === 0)
    return `${left} of ${voters.length} voters would be left; the quorum is ${quorum}`;
  const pairs = facts.cuts.map((cut) => cut.map(nameOf).join(' and '));
  return `no leader would reach a majority: there is no link between ${pairs.join(', ')}`;
}

function objectionsOfVoters(question: StopQuestion, outcome: Prediction): Objection[] {
  const { peer, facts } = question;
  const { halves, cuts } = facts;
  const objections: Objection[] = [];
  if (halves.outgoing !== null)
    objections.push({ code: 'voters-changing', detail: 'a change of voters is under way' });
  const isLeaderless = !outcome.hasQuorum || (cuts.length > 0 && outcome.leader === null);
  if (halves.voters.includes(peer) && isLeaderless)
    objections.push({ code: 'quorum', detail: quorumText(question, outcome) });
  if (facts.leader === peer && !outcome.hasHeir)
    objections.push({ code: 'no-heir', detail: 'it is the leader and no other node can lead' });
  return objections;
}

function riskText(risky: readonly Holding[], bound = 0): string {
  const count = pinsOf(risky);
  const named = risky.flatMap(({ cid, name }) => (name ? `@${name}` : (cid ?? [])));
  const shown = named.slice(0, namedMax);
  if (count > shown.length) shown.push('...');
  const rules = bound > 0 ? `; ${boundText(bound)}` : '';
  return `${plural(count, 'pin')} would fall below the minimum: ${shown.join(', ')}${rules}`;
}

function objectionsOfCopies(copies: StopFindings, { belowMin }: Prediction): Objection[] {
  const { held, bound, unproved, soleStates = [] } = copies;
  const objections: Objection[] = [];
  if (held === null) {
    const cause = copies.cause === undefined ? '' : ` (it ${unknownCopyText(copies.cause)})`;
    const detail = `it has not reported its pins to the leader${cause}`;
    objections.push({ code: 'not-reported', detail });
  }
  for (const state of soleStates.slice(0, namedMax))
    objections.push({ code: 'pins', detail: soleStateText(state) });
  const risky = belowMin.map(({ holding }) => holding);
  if (risky.length > 0) objections.push({ code: 'pins', detail: riskText(risky, bound) });
  else if (unproved) {
    const pins = plural(unproved, 'pin');
    const detail = `the other copies of ${pins} are still being re-hashed; ask again`;
    objections.push({ code: 'rehashing', detail });
  }
  return objections;
}

function objectionsOfWrites({ peer, writes }: StopQuestion): Objection[] {
  const shortages = writes === undefined ? [] : shortagesOf(writes, peer);
  const worst = shortages.find(({ mayPass }) => !mayPass) ?? shortages[0];
  if (worst === undefined) return [];
  const detail = `writes would fail without it: ${shortageText(worst)}`;
  return [{ code: worst.mayPass ? 'writes-waiting' : 'writes', detail }];
}

/** A stop can wait a moment, so it relies on no voter that still settles. */
const settled = (voter: Voter): Voter =>
  voter.vote === 'settles' ? { ...voter, vote: 'none' } : voter;

/** Why the member's agent should not stop. */
export function objectionsToStop(question: StopQuestion): Objection[] {
  const { peer, facts, copies } = question;
  if (!question.isMember) return [{ code: 'not-a-member', detail: 'it is not a member' }];
  const strict = { ...facts, voters: facts.voters.map(settled), holdings: copies.held ?? [] };
  const outcome = outcomeOf(strict, [{ peer, part: 'agent' }]);
  const ofVoters = objectionsOfVoters(question, outcome);
  const ofWrites = ofVoters.some(({ code }) => code === 'quorum')
    ? []
    : objectionsOfWrites(question);
  return [...ofVoters, ...objectionsOfCopies(copies, outcome), ...ofWrites];
}

/** As with a pin's copies, a stop needs another daemon only where the fleet has one. */
export function objectionsOfDaemons(facts: Facts, gone: Gone): Objection[] {
  return outcomeOf(facts, [gone]).endedServices.flatMap(({ type, others }): Objection[] => {
    if (others.length === 0) return [];
    const title = type === 'lotus' ? 'synced Lotus' : `running ${daemonTitle(type)}`;
    const detail = `it has the fleet's last ${title}`;
    return others.some(({ state }) => state === 'returns')
      ? [{ code: 'daemon-starting', detail: `${detail}; another one is on its way` }]
      : [{ code: 'last-daemon', detail }];
  });
}
