/**
 * Decides which running pins of an ipfs-cluster peer make no progress. The peer reports none, and
 * a large pin may rightly run for hours. So the evidence is the list of blocks that its kubo waits
 * for: a pin's root stays on it, or other blocks stay while none arrives.
 */
import type { Ms } from '#base/brand.ts';

const stalledAfterMs: Ms = 20_000;

export interface PinWork {
  /** The CIDs in the state `pinning`. */
  readonly pinning: readonly string[];
  /** The blocks that kubo waits for; empty if that is unknown. */
  readonly wanted: readonly string[];
}

type Since = ReadonlyMap<string, Ms>;

const sinceOf = (before: Since, keys: readonly string[], nowMs: Ms): Since =>
  new Map(keys.map((key) => [key, before.get(key) ?? nowMs]));

/** The returned function takes each new observation, and returns the stalled pins, sorted. */
export function createStallWatch(): (work: PinWork, nowMs: Ms) => string[] {
  let pinning: Since = new Map();
  let wanted: Since = new Map();
  let arrivedMs: Ms = Number.NEGATIVE_INFINITY;
  return (work, nowMs) => {
    const isOld = (sinceMs: Ms = nowMs): boolean => nowMs - sinceMs >= stalledAfterMs;
    const next = sinceOf(wanted, work.wanted, nowMs);
    // A root that goes says nothing about the blocks of other pins.
    if ([...wanted.keys()].some((cid) => !next.has(cid) && !pinning.has(cid))) arrivedMs = nowMs;
    wanted = next;
    pinning = sinceOf(pinning, work.pinning, nowMs);
    const lacksBlocks =
      isOld(arrivedMs) && [...wanted].some(([cid, ms]) => isOld(ms) && !pinning.has(cid));
    return work.pinning
      .filter((cid) => isOld(pinning.get(cid)) && (isOld(wanted.get(cid)) || lacksBlocks))
      .sort();
  };
}
