/**
 * Tracks surplus copies: those outside the allocation of a pin that has enough verified copies
 * within it. Incomplete copies count too, because fetching them only slows other fetches. They are
 * noted during planning and checked again before they are released, because the copies that they
 * rely on may have gone since.
 */
import type { CidText, PeerId } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { reportPinsMax } from '../../wire/node-message.ts';
import type { CopyStates } from '../plan/copy-state.ts';
import type { CopyView } from '../plan/observed.ts';

export interface Surplus {
  /** Updates this pin's surplus copies. Returns false if a per-node limit left some out. */
  note(states: Pick<CopyStates, 'pin' | 'reports'>, alive: ReadonlySet<PeerId>): boolean;
  forget(cid: CidText): void;
  /** What this peer may drop now. */
  of(
    peer: PeerId,
    copiesOf: (cid: CidText) => readonly CopyView[],
    alive: ReadonlySet<PeerId>,
  ): CidText[];
  clear(): void;
}

function isPlaced(
  { min, allocation: { peers, version } }: PinRecord,
  copies: readonly CopyView[],
  alive: ReadonlySet<PeerId>,
): boolean {
  const placed = copies.filter(
    ({ verifiedForMs, peer }) => verifiedForMs !== null && peers.includes(peer) && alive.has(peer),
  );
  return version > 0 && placed.length >= min;
}

export function createSurplus(): Surplus {
  const held = new Map<PeerId, Map<CidText, PinRecord>>();
  const forget = (cid: CidText): void => {
    for (const pins of held.values()) pins.delete(cid);
  };
  return {
    note: ({ pin, reports }, alive) => {
      forget(pin.cid);
      const { peers } = pin.allocation;
      const strays = reports.filter(({ peer }) => alive.has(peer) && !peers.includes(peer));
      if (strays.length === 0 || !isPlaced(pin, reports, alive)) return true;
      let fits = true;
      for (const { peer } of strays) {
        const pins = held.get(peer) ?? new Map<CidText, PinRecord>();
        held.set(peer, pins);
        if (pins.size < reportPinsMax) pins.set(pin.cid, pin);
        else fits = false;
      }
      return fits;
    },
    forget,
    of: (peer, copiesOf, alive) =>
      [...(held.get(peer) ?? [])].flatMap(([cid, pin]) =>
        isPlaced(pin, copiesOf(cid), alive) ? [cid] : [],
      ),
    clear: () => held.clear(),
  };
}
