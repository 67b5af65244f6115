/** Decides which copies of a pin the leader must have re-hashed now. */
import type { PeerId } from '../../base/brand.ts';
import { causeOf, isSound } from '../plan/copy-state.ts';
import { isStoring } from '../plan/observed.ts';
import type { Copy, PinCopies } from '../plan/pin-copies.ts';
import { waitingPeersOf } from './surplus.ts';

/** Whether a passed re-hash would make this a copy that a deletion can rely on. */
function isProvable({ node, state }: Copy): boolean {
  if (node === null || !isStoring(node.role) || node.draining || !isSound(node.claim)) return false;
  const cause = causeOf(state);
  if (cause === null) return state.type === 'proved' || state.type === 'vouched';
  return cause === 'starting' || cause === 'overflow';
}

/** The copies that stay when others are deleted; none if no deletion is waiting for them. */
function stayingOf(copies: PinCopies, reliesOn: readonly PeerId[] | null): readonly Copy[] {
  if (reliesOn !== null) return copies.copies.filter(({ peer }) => reliesOn.includes(peer));
  const { pin, verified, strays } = copies;
  const provable = copies.copies.filter(isProvable);
  const needed = Math.max(1, pin.min);
  if (provable.length < needed) return [];
  // Nodes with too many exceptions vouch for nothing, and only deletions shorten their lists.
  const hasSpare = strays.length > 0 || pin.allocation.peers.length > pin.max;
  const isBlocked = hasSpare && verified.length < needed;
  return isBlocked || waitingPeersOf(copies).length > 0 ? provable : [];
}

/**
 * `reliesOn`: the copies that a planned trim or release relies on, or null. While the cluster is
 * paused nothing is deleted, so only doubts are settled.
 */
export function peersToProve(
  copies: PinCopies,
  { reliesOn, paused }: { reliesOn: readonly PeerId[] | null; paused: boolean },
): PeerId[] {
  const staying = paused ? [] : stayingOf(copies, reliesOn);
  const isUnproved = (copy: Copy): boolean =>
    staying.includes(copy) && copy.state.type !== 'proved';
  return copies.copies
    .filter((copy) => causeOf(copy.state) === 'doubted' || isUnproved(copy))
    .map(({ peer }) => peer);
}
