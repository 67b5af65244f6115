/**
 * The one definition of a copy's state. The planner, the counts in the status, the listings of pins
 * and the answers on stopping a node all use it, and nothing else decides whether a copy counts.
 */
import type { Ms } from '#base/brand.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Check, Claim, Moment, NodeCause, NodeEvidence } from './observed.ts';

export type UnknownCause =
  | NodeCause
  | 'behind' // its node has not reported on the pin's newest allocation
  | 'doubted'; // it has failed a challenge

export type CopyState =
  /** The leader had every block re-hashed a moment ago. Only this permits deleting another copy. */
  | { readonly type: 'proved' }
  /**
   * The copy's node has hashed every block, has no cause to doubt it, and says that it is complete.
   */
  | { readonly type: 'vouched' }
  /** The copy is never shown as a copy, but is not replaced before the grace time has passed. */
  | { readonly type: 'unknown'; readonly cause: UnknownCause; readonly sinceMs: Ms }
  | { readonly type: 'incomplete'; readonly status: CopyStatus; readonly sinceMs: Ms }
  /** With a cause, it has been unknown for the whole grace time. */
  | { readonly type: 'absent'; readonly cause: UnknownCause | null };

type Pin = Pick<PinRecord, 'cid' | 'allocation' | 'positions' | 'createdIndex'>;

const vouched: CopyState = { type: 'vouched' };
const absent: CopyState = { type: 'absent', cause: null };

/** Whether the copy counts towards the pin's minimum. */
export const isVerified = ({ type }: CopyState): boolean => type === 'proved' || type === 'vouched';

export const isFailing = (state: CopyState): boolean =>
  state.type === 'incomplete' && ['failed', 'unavailable'].includes(state.status.state);

/** Whether the node's store works, so that its list and its re-hashes can be believed. */
export const isCredibleClaim = (claim: Claim): boolean =>
  claim.type !== 'none' || claim.cause === 'starting' || claim.cause === 'overflow';

/** Whether the node is reporting. */
export const isHeard = (claim: Claim): boolean =>
  claim.type !== 'none' || (claim.cause !== 'silent' && claim.cause !== 'not-reported');

function unknown(cause: UnknownCause, sinceMs: Ms, { nowMs, graceMs }: Moment): CopyState {
  if (nowMs - sinceMs >= graceMs) return { type: 'absent', cause };
  return { type: 'unknown', cause, sinceMs };
}

/** After any other change of the allocation, the node may have dropped the copy in between. */
function proves(check: Check, { allocation }: Pin, node: NodeEvidence, nowMs: Ms): boolean {
  if (check.type !== 'passed' || nowMs >= check.untilMs) return false;
  return check.version === allocation.version || allocation.reliesOn.includes(node.peer);
}

/** The state of a copy that was allocated long ago, and that its node has nothing to say about. */
export function defaultStateOf(claim: Claim, moment: Moment): CopyState {
  if (claim.type !== 'none') return vouched;
  return unknown(claim.cause, Math.max(claim.sinceMs, claim.advancedMs ?? -Infinity), moment);
}

/** The node's claim about this copy. One that it has re-hashed counts again at once. */
function claimOn({ cid, allocation }: Pin, claim: Claim): Claim {
  const rehashed = claim.type === 'none' ? claim.rehashed : undefined;
  if (rehashed === undefined || cid > rehashed.upTo || allocation.version > rehashed.through)
    return claim;
  return { type: 'vouching', through: rehashed.through, behindSinceMs: null };
}

/**
 * Whether the entry of an edit is newer evidence than the node's reports, and relies on this copy.
 * A node that has restarted since may have lost it.
 */
function isStoredByEdit({ positions, createdIndex }: Pin, node: NodeEvidence): boolean {
  const { claim, peer, steadySinceIndex = 0 } = node;
  if (claim.type !== 'vouching' || !positions?.stored.includes(peer)) return false;
  return claim.through < createdIndex && steadySinceIndex < createdIndex;
}

/** The node may have listed the state while it was still storing it for the edit. */
const isFirstFetch = ({ state, lastError }: CopyStatus): boolean =>
  (state === 'queued' || state === 'fetching') && lastError === null;

export function copyStateOf(pin: Pin, node: NodeEvidence, moment: Moment): CopyState {
  const claim = claimOn(pin, node.claim);
  const isStored = isStoredByEdit(pin, node);
  const reported = node.listed.get(pin.cid);
  const listed = isStored && reported && isFirstFetch(reported.status) ? undefined : reported;
  if (listed === undefined && !pin.allocation.peers.includes(node.peer)) return absent;
  const byDefault = defaultStateOf(claim, moment);
  if (!isHeard(claim) || (!isCredibleClaim(claim) && byDefault.type === 'absent')) return byDefault;
  if (listed !== undefined && listed.status.state !== 'pinned')
    return { type: 'incomplete', status: listed.status, sinceMs: listed.sinceMs };
  if (!isCredibleClaim(claim)) return byDefault;
  if (listed === undefined && claim.type === 'listing') return absent;
  const check = node.checks.get(pin.cid);
  // Only a credible node is asked for the re-hash that settles a doubt.
  if (check?.type === 'doubted' && !isCredibleClaim(node.claim))
    return defaultStateOf(node.claim, moment);
  if (check?.type === 'doubted') return unknown('doubted', check.sinceMs, moment);
  if (check !== undefined && proves(check, pin, node, moment.nowMs)) return { type: 'proved' };
  if (listed !== undefined) return vouched;
  if (claim.type === 'vouching' && claim.through < pin.allocation.version) {
    const behind = unknown('behind', claim.behindSinceMs ?? moment.nowMs, moment);
    return isStored && behind.type === 'unknown' ? vouched : behind;
  }
  return byDefault;
}

/** A copy with one of these causes will probably count again without a repair. */
const passing: ReadonlySet<UnknownCause> = new Set([
  'not-reported',
  'starting',
  'rehashing',
  'overflow',
  'unstated',
]);

/** These allocations are made for a pin that lacks copies. */
const lacking: ReadonlySet<string> = new Set(['new-pin', 'edit', 'below-min']);

/**
 * Whether the copy is unknown only because a check or a report has yet to end. `reason` is that of
 * the pin's allocation.
 */
export function isChecking(state: CopyState, reason: string): boolean {
  if (state.type !== 'unknown') return false;
  return state.cause === 'behind' ? !lacking.has(reason) : passing.has(state.cause);
}

/** Why the copy does not count, for people: a cause of `unknown`, or null. */
export const causeOf = (state: CopyState): UnknownCause | null =>
  state.type === 'unknown' || state.type === 'absent' ? state.cause : null;
