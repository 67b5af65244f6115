/**
 * Tracks surplus copies: those outside the allocation of a pin that has enough proved copies within
 * it. Incomplete copies count too, because fetching them only slows other fetches. They are noted
 * during planning and judged again before they are released, because the copies that they rely on
 * may have gone since.
 */
import type { CidText, PeerId } from '#base/brand.ts';
import { mayDrop, type PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { type Cluster, type PinCopies, provedPeersOf } from '../plan/pin-copies.ts';

export interface Surplus {
  /** Updates this pin's surplus copies. Returns false if a node's limit left some out. */
  note(copies: PinCopies, cluster: Cluster): boolean;
  forget(cid: CidText): void;
  /** What this peer may drop now. */
  of(peer: PeerId, cluster: () => Cluster): CidText[];
}

const isProved = (pin: PinRecord, cluster: Cluster): boolean =>
  provedPeersOf(pin, cluster).length >= Math.max(1, pin.min);

/** The nodes that wait for the leader to confirm the pin's other copies. */
export const waitingPeersOf = ({ pin, surplus, returning }: PinCopies): PeerId[] =>
  surplus
    .filter(({ state, claim }) => {
      const isDown = claim.type === 'none' && claim.cause === 'store-down';
      return state === 'alive' && !isDown;
    })
    .map(({ peer }) => peer)
    .filter((peer) => mayDrop(pin, peer) && peer !== returning?.to);

/** `copiesMax`: for each node. */
export function createSurplus(copiesMax: number): Surplus {
  const held = new Map<PeerId, Map<CidText, PinRecord>>();
  const forget = (cid: CidText): void => {
    for (const pins of held.values()) pins.delete(cid);
  };
  return {
    note: (copies, cluster) => {
      const { pin } = copies;
      forget(pin.cid);
      const waiting = waitingPeersOf(copies);
      if (waiting.length === 0 || !isProved(pin, cluster)) return true;
      let fits = true;
      for (const peer of waiting) {
        const pins = held.get(peer) ?? new Map<CidText, PinRecord>();
        held.set(peer, pins);
        if (pins.size < copiesMax) pins.set(pin.cid, pin);
        else fits = false;
      }
      return fits;
    },
    forget,
    of: (peer, cluster) => {
      const pins = held.get(peer);
      if (pins === undefined || pins.size === 0) return [];
      const now = cluster();
      for (const [cid, pin] of pins) if (!isProved(pin, now)) pins.delete(cid);
      return [...pins.keys()];
    },
  };
}
