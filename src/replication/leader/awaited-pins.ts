/**
 * The pins whose copies a client has been waiting for. The grace time spares a node's restart the
 * copying of all its pins. A few pins that hold up a client are worth copying sooner.
 */
import type { CidText, Ms } from '../../base/brand.ts';

/** A node repeats its question at least this often, even if the answers are slow. */
const lastsMs: Ms = 5000;

export interface AwaitedPins {
  note(cids: readonly CidText[], nowMs: Ms): void;
  at(nowMs: Ms): ReadonlySet<CidText>;
}

/** Keeps at most `most` pins. The others get their turn when those have their copies. */
export function createAwaitedPins(most: number): AwaitedPins {
  const askedMs = new Map<CidText, Ms>();
  return {
    note: (cids, nowMs) => {
      for (const cid of cids) if (askedMs.size < most || askedMs.has(cid)) askedMs.set(cid, nowMs);
    },
    at: (nowMs) => {
      for (const [cid, atMs] of askedMs) if (nowMs - atMs >= lastsMs) askedMs.delete(cid);
      return new Set(askedMs.keys());
    },
  };
}
