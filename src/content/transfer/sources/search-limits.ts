/**
 * Limits the searches for blocks outside the members' stores, so that CIDs which nobody has do not
 * occupy the slots of other pins. A search that is turned away fails at once, and its pin retries.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { BlockKey } from '../../ipld/cid-text.ts';

const searchesMax = 32;
/** How long the first, the second and each later search of the network may take. */
const patienceMs = [5000, 20_000, 60_000] as const;
const triedMax = 100_000;

/** Runs a search, and gives it its time limit. The result null means that nothing was found. */
export type SearchLimit = <T>(
  key: BlockKey,
  search: (msMax: Ms) => Promise<T | null>,
  signal: AbortSignal,
) => Promise<T | null>;

const turnedAwayText = `not asked yet, ${searchesMax} other searches are under way`;
const turnedAway = (): AgentError => new AgentError('overloaded', turnedAwayText);

/** Turns away the search for a block that no earlier search has missed. */
export class NotSearchedError extends AgentError {
  constructor() {
    super('overloaded', turnedAwayText);
  }
}

/** For sources that answer promptly. Searches queue for a slot, unless all recent ones failed. */
export function createQuickLimit(): SearchLimit {
  const slots = createSemaphore(searchesMax);
  let admitted = 0;
  let misses = 0;
  return async (_key, search, signal) => {
    const isFlooded = (): boolean => misses >= searchesMax && admitted > searchesMax;
    admitted += 1;
    try {
      if (isFlooded()) throw turnedAway();
      return await slots.run(async () => {
        if (isFlooded()) throw turnedAway();
        const found = await search(patienceMs[1]);
        misses = found === null ? misses + 1 : 0;
        return found;
      }, signal);
    } finally {
      admitted -= 1;
    }
  };
}

/** For sources that may stay silent. Nothing queues, and first searches have their own slots. */
export function createSlowLimit(): SearchLimit {
  const tried = new Map<BlockKey, number>();
  const running = { first: 0, again: 0 };
  return async (key, search) => {
    const tries = tried.get(key) ?? 0;
    const lane = tries === 0 ? 'first' : 'again';
    if (running[lane] >= searchesMax) throw tries === 0 ? new NotSearchedError() : turnedAway();
    if (tried.size >= triedMax) tried.clear();
    tried.set(key, tries + 1);
    running[lane] += 1;
    try {
      const found = await search(patienceMs[tries] ?? patienceMs[2]);
      if (found !== null) tried.delete(key);
      return found;
    } finally {
      running[lane] -= 1;
    }
  };
}
