/**
 * Copies that nobody needs: outside the allocation while enough allocated ones are proved. Whole or
 * not: one that is still being fetched would only take its node's time from others.
 * Noted while the planner goes through the pins, and judged once more when a node is told: of the
 * copies that a surplus one relies on, some may have gone since.
 */
import type { CidText, PeerId } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { reportPinsMax } from '../../wire/node-message.ts';
import type { CopyStates } from '../plan/copy-state.ts';
import type { CopyView } from '../plan/observed.ts';

export interface Surplus {
  /** Notes or forgets the copies of this pin; false: there were more than fit. */
  note(standing: Pick<CopyStates, 'pin' | 'reports'>, alive: ReadonlySet<PeerId>): boolean;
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
      let room = true;
      for (const { peer } of strays) {
        const pins = held.get(peer) ?? new Map<CidText, PinRecord>();
        held.set(peer, pins);
        if (pins.size < reportPinsMax) pins.set(pin.cid, pin);
        else room = false;
      }
      return room;
    },
    forget,
    of: (peer, copiesOf, alive) =>
      [...(held.get(peer) ?? [])].flatMap(([cid, pin]) =>
        isPlaced(pin, copiesOf(cid), alive) ? [cid] : [],
      ),
    clear: () => held.clear(),
  };
}
