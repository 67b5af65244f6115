/**
 * Learns the stored size of pins that found no room. A pin records the size of its files, which can
 * be far more than its blocks take, and only a holder knows the difference.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { Shortfall } from '../plan/action.ts';
import type { PinCopies } from '../plan/pin-copies.ts';
import type { LeaderContext } from './api.ts';

const timeoutMs: Ms = 2000;

export interface StoredSizes {
  readonly known: ReadonlyMap<CidText, number>;
  /** Asks the holders of the pins that lacked room, unless earlier questions are open. */
  measure(shortfalls: readonly Shortfall[], examined: ReadonlyMap<CidText, PinCopies>): void;
}

/** `onSmaller`: these pins need less room than they record. */
export function createStoredSizes(
  { runtime, limits }: LeaderContext,
  onSmaller: (cids: readonly CidText[]) => void,
): StoredSizes {
  const known = new Map<CidText, number>();
  let asking = 0;

  function* ask(to: PeerId, pins: readonly PinCopies[]): Procedure {
    const recorded = new Map(pins.map(({ pin }) => [pin.cid, pin.bytes ?? 0]));
    const cids = [...recorded.keys()];
    const outcome = yield* attempt(runtime.call('holdings', { to, cids, timeoutMs }));
    asking -= 1;
    for (const { cid, state, bytesTotal } of outcome.ok ? outcome.value : []) {
      if (state !== 'pinned' || bytesTotal === null) continue;
      const [oldest] = known.keys();
      if (known.size >= limits.sizes && oldest !== undefined) known.delete(oldest);
      known.set(cid, bytesTotal);
      if (bytesTotal < (recorded.get(cid) ?? 0)) onSmaller([cid]);
    }
  }

  return {
    known,
    measure: (shortfalls, examined) => {
      if (asking > 0) return;
      const pins = shortfalls
        .filter(({ cid, excluded }) => !known.has(cid) && excluded.some(lacksRoom))
        .flatMap(({ cid }) => examined.get(cid) ?? [])
        .slice(0, limits.page);
      for (const [holder, own] of Map.groupBy(pins, ({ verified }) => verified[0])) {
        if (holder === undefined) continue;
        asking += 1;
        runtime.spawn('the size of a pin was not read', ask(holder, own));
      }
    },
  };
}

const lacksRoom = ({ code }: Shortfall['excluded'][number]): boolean => code === 'no-room';
