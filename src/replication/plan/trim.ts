/**
 * Chooses the copies to remove when a pin has more than `max`, least valuable first. At least `min`
 * verified copies must remain, and always at least one. The catalog checks this again when it
 * applies the entry.
 */
import type { PeerId } from '../../base/brand.ts';
import type { Action } from './action.ts';
import type { Copy, PinCopies } from './pin-copies.ts';
import { scoreOf } from './placement.ts';
import { hasFailedZone, isAwaited, zoneSize } from './zones.ts';

/**
 * Copies outside the allocation (the node that added the content, or one that was trimmed while it
 * was away) may go once enough others are verified; asked once, until the allocation changes.
 */
export function planRelease(states: PinCopies): Extract<Action, { type: 'release' }> | null {
  const { pin, strays, verified } = states;
  const needed = Math.max(1, pin.min);
  if (strays.length === 0 || verified.length < needed) return null;
  if (pin.allocation.reliesOn.length >= needed) return null;
  return {
    type: 'release',
    cid: pin.cid,
    peers: pin.allocation.peers,
    strays,
    reliesOn: verified,
    expectedVersion: pin.allocation.version,
    reason: { code: 'held-outside-allocation' },
  };
}

/** Removal order: non-members, failed nodes, other lost copies, promised, verified. */
function keepRank(copy: Copy): number {
  if (copy.node === null) return 0;
  if (copy.worth === 'lost') return copy.node.state === 'failed' ? 1 : 2;
  return copy.worth === 'promised' ? 3 : 4;
}

export function planTrim(states: PinCopies): Extract<Action, { type: 'trim' }> | null {
  const { pin, copies } = states;
  const excess = copies.length - pin.max;
  if (excess <= 0) return null;
  const awaited = copies.filter((copy) => isAwaited(copy, copies));
  const needed = Math.max(1, pin.min);
  const score = (copy: Copy): number => (copy.node === null ? 0 : scoreOf(pin.cid, copy.node));
  const kept = [...copies];
  const remove: PeerId[] = [];
  while (remove.length < excess) {
    const [worst] = kept
      .filter((copy) => !awaited.includes(copy))
      .sort(
        (a, b) =>
          keepRank(a) - keepRank(b) ||
          // Extra copies in one zone go before a zone's only copy.
          zoneSize(b, kept) - zoneSize(a, kept) ||
          score(a) - score(b) ||
          (a.peer < b.peer ? -1 : 1),
      );
    // Keep the existing copy until its replacement in another zone has arrived.
    const isExchange = worst?.worth !== 'lost' && excess - remove.length <= awaited.length;
    if (worst === undefined || isExchange) break;
    const verifiedLeft = kept.filter((copy) => copy !== worst && copy.worth === 'verified');
    if (verifiedLeft.length < needed) break;
    remove.push(worst.peer);
    kept.splice(kept.indexOf(worst), 1);
  }
  if (remove.length === 0) return null;
  const isVain = copies.some((copy) => !kept.includes(copy) && hasFailedZone(copy, copies));
  return {
    type: 'trim',
    cid: pin.cid,
    peers: kept.map(({ peer }) => peer),
    remove,
    reliesOn: kept.filter(({ worth }) => worth === 'verified').map(({ peer }) => peer),
    expectedVersion: pin.allocation.version,
    reason: { code: isVain ? 'zone-failed' : 'above-max', max: pin.max },
  };
}
