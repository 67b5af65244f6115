/**
 * Tracks surplus copies: those outside the allocation of a pin that has enough freshly proved
 * copies within it. Incomplete copies count too, because fetching them only slows other fetches.
 * They are noted during planning and checked again before they are released, because the copies
 * that they rely on may have gone since.
 */
import type { CidText, PeerId } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { reportPinsMax } from '../../wire/node-message.ts';

/** The allocated copies of a pin that are verified, on a living node, and freshly proved. */
export type ProvedCopies = (pin: PinRecord) => number;

export interface Surplus {
  /** Updates this pin's surplus copies. Returns false if a per-node limit left some out. */
  note(pin: PinRecord, strays: readonly PeerId[], proved: ProvedCopies): boolean;
  forget(cid: CidText): void;
  /** What this peer may drop now. */
  of(peer: PeerId, proved: ProvedCopies): CidText[];
}

const isPlaced = (pin: PinRecord, proved: ProvedCopies): boolean =>
  pin.allocation.version > 0 && proved(pin) >= pin.min;

export function createSurplus(): Surplus {
  const held = new Map<PeerId, Map<CidText, PinRecord>>();
  const forget = (cid: CidText): void => {
    for (const pins of held.values()) pins.delete(cid);
  };
  return {
    note: (pin, strays, proved) => {
      forget(pin.cid);
      if (strays.length === 0 || !isPlaced(pin, proved)) return true;
      let fits = true;
      for (const peer of strays) {
        const pins = held.get(peer) ?? new Map<CidText, PinRecord>();
        held.set(peer, pins);
        if (pins.size < reportPinsMax) pins.set(pin.cid, pin);
        else fits = false;
      }
      return fits;
    },
    forget,
    of: (peer, proved) =>
      [...(held.get(peer) ?? [])].flatMap(([cid, pin]) => (isPlaced(pin, proved) ? [cid] : [])),
  };
}
