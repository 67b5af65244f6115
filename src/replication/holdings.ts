/** Tells the states of this node's copies, and can wait for those that are about to be complete. */
import type { CidText, Ms } from '../base/brand.ts';
import type { ContentEngine, PinStatus } from '../content/api.ts';

/** Answers once all copies are complete, or after `waitMs`. Leaves out those that are not here. */
export type Holdings = (cids: readonly CidText[], waitMs?: Ms) => Promise<PinStatus[]>;

export function createHoldings(engine: Pick<ContentEngine, 'pinsOf' | 'onPinChange'>): Holdings {
  const listeners = new Set<(status: PinStatus) => void>();
  engine.onPinChange((status) => {
    for (const listener of listeners) listener(status);
  });

  return async (cids, waitMs = 0) => {
    if (waitMs === 0) return engine.pinsOf(cids);
    const open = new Set(cids);
    const ended = Promise.withResolvers<void>();
    function note({ cid, state }: PinStatus): void {
      if (state === 'pinned') open.delete(cid);
      if (open.size === 0) ended.resolve();
    }
    const timer = setTimeout(ended.resolve, waitMs);
    listeners.add(note);
    try {
      const first = await engine.pinsOf(cids);
      if (first.filter(({ state }) => state === 'pinned').length === cids.length) return first;
      first.forEach(note);
      await ended.promise;
      return await engine.pinsOf(cids);
    } finally {
      clearTimeout(timer);
      listeners.delete(note);
    }
  };
}
