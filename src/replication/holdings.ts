/** Tells the states of this node's copies, and can wait for those that are about to be complete. */
import type { CidText, Ms } from '#base/brand.ts';
import type { ContentEngine, PinStatus } from '#content/api.ts';

/** Answers once all copies are complete, or after `waitMs`. Leaves out those that are not here. */
export type Holdings = (cids: readonly CidText[], waitMs?: Ms) => Promise<PinStatus[]>;

export function createHoldings(engine: Pick<ContentEngine, 'pinsOf' | 'onPinChange'>): Holdings {
  const listeners = new Set<(status: PinStatus) => void>();
  engine.onPinChange((status) => {
    for (const listener of listeners) listener(status);
  });

  return async (cids, waitMs = 0) => {
    if (waitMs === 0) return engine.pinsOf(cids);
    const asked = new Set(cids);
    const complete = new Map<CidText, PinStatus>();
    const ended = Promise.withResolvers<void>();
    function note(status: PinStatus): void {
      if (status.state === 'pinned' && asked.has(status.cid)) complete.set(status.cid, status);
      else complete.delete(status.cid);
      if (complete.size === asked.size) ended.resolve();
    }
    const timer = setTimeout(ended.resolve, waitMs);
    listeners.add(note);
    try {
      const first = await engine.pinsOf(cids);
      // A removal has no event, so only this answer shows it.
      complete.clear();
      first.forEach(note);
      if (complete.size < asked.size) await ended.promise;
      return complete.size === asked.size ? [...complete.values()] : await engine.pinsOf(cids);
    } finally {
      clearTimeout(timer);
      listeners.delete(note);
    }
  };
}
