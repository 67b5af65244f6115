/**
 * Decides whether a member can stop safely: the others keep a quorum, another node can lead, and
 * every pin that it holds has enough verified copies elsewhere. Each failed condition has its own
 * reason code.
 */

import type { CidText, PeerId } from '../../base/brand.ts';
import { plural } from '../../base/words.ts';
import { unknownCopyText } from '../../wording/copy-text.ts';

export interface SafetyReason {
  readonly code:
    | 'not-a-member'
    | 'voters-changing' // a joint change is under way: both halves would have to be counted
    | 'quorum' // too few voters would be responsive and caught up
    | 'no-heir' // it leads, and nobody else could
    | 'not-reported' // it has not yet reported its pins to the leader
    | 'rehashing' // the copies that would stay are still being re-hashed
    | 'pins'; // pins would fall below their minimum
  readonly detail: string;
}

export interface HeldPin {
  readonly cid: CidText;
  /** Set for a busy name, whose CID is soon outdated. */
  readonly name?: string;
  /** Copies that it needs elsewhere: its minimum, as far as there are nodes for them. */
  readonly min: number;
  /** Verified copies on other living nodes. */
  readonly verifiedElsewhere: number;
}

/** A last state of a name, whose successor no other node has. */
export interface SoleState {
  readonly name: string;
  readonly cid: CidText;
  /** Whether a plain rollback does not reach it. */
  readonly isDetached: boolean;
}

export interface SafetyInput {
  readonly peer: PeerId;
  readonly isMember: boolean;
  readonly voters: readonly PeerId[];
  readonly outgoing: readonly PeerId[] | null;
  /** Voters that are responsive and caught up, including the leader. */
  readonly sound: ReadonlySet<PeerId>;
  readonly leads: boolean;
  /** The number of other nodes that could become leader now. */
  readonly heirs: number;
  /** The pins that it holds; null until the leader has its full report. */
  readonly held: readonly HeldPin[] | null;
  /** Further pins that would fall below their minimum. */
  readonly moreAtRisk?: number | undefined;
  /** Pins whose rules match too few other nodes, so that they can't leave this one. */
  readonly bound?: number | undefined;
  /** Pins whose other copies are still being re-hashed. */
  readonly unproved?: number | undefined;
  readonly soleStates?: readonly SoleState[] | undefined;
  /** Why `held` is null, if the member has said so. */
  readonly cause?: string | undefined;
}

/** Pins that are named in a reason; the rest are counted. */
const namedMax = 5;

/** Pins that would fall below their minimum. */
export const atRisk = (held: readonly HeldPin[]): HeldPin[] =>
  held.filter(({ min, verifiedElsewhere }) => verifiedElsewhere < min);

export const boundText = (pins: number): string =>
  `the rules of ${plural(pins, 'pin')} match too few other nodes`;

export function soleStateText({ name, cid, isDetached }: SoleState): string {
  const remedy = isDetached ? `pin add ${cid}` : `name rollback ${name}`;
  return (
    `it has a state of @${name}, ${cid}, and no other node has a later one; ` +
    `start the other holders, or keep that state with 'bellwether ${remedy}'`
  );
}

export function whyUnsafe(input: SafetyInput): SafetyReason[] {
  const { peer, voters, outgoing, sound, held } = input;
  if (!input.isMember) return [{ code: 'not-a-member', detail: 'it is not a member' }];
  const reasons: SafetyReason[] = [];
  if (outgoing !== null)
    reasons.push({ code: 'voters-changing', detail: 'a change of voters is under way' });
  if (voters.includes(peer)) {
    const left = voters.filter((voter) => voter !== peer && sound.has(voter)).length;
    const quorum = Math.floor(voters.length / 2) + 1;
    if (left < quorum)
      reasons.push({
        code: 'quorum',
        detail: `${left} of ${voters.length} voters would be left; the quorum is ${quorum}`,
      });
  }
  if (input.leads && input.heirs === 0)
    reasons.push({ code: 'no-heir', detail: 'it is the leader and no other node can lead' });
  if (held === null) {
    const cause = input.cause === undefined ? '' : ` (it ${unknownCopyText(input.cause)})`;
    const detail = `it has not reported its pins to the leader${cause}`;
    reasons.push({ code: 'not-reported', detail });
  }
  for (const state of input.soleStates?.slice(0, namedMax) ?? [])
    reasons.push({ code: 'pins', detail: soleStateText(state) });
  const risky = atRisk(held ?? []);
  const count = risky.length + (input.moreAtRisk ?? 0);
  if (count > 0) {
    const named = risky.slice(0, namedMax).map(({ cid, name }) => (name ? `@${name}` : cid));
    if (count > named.length) named.push('...');
    const pins = count === 1 ? '1 pin' : `${count} pins`;
    const rules = input.bound ? `; ${boundText(input.bound)}` : '';
    reasons.push({
      code: 'pins',
      detail: `${pins} would fall below the minimum: ${named.join(', ')}${rules}`,
    });
  }
  if (count === 0 && input.unproved) {
    const pins = input.unproved === 1 ? '1 pin' : `${input.unproved} pins`;
    const detail = `the other copies of ${pins} are still being re-hashed; ask again`;
    reasons.push({ code: 'rehashing', detail });
  }
  return reasons;
}
