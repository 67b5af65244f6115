/**
 * Compares a follower's pinset with the leader's, and decides whether it has parted from that.
 * Services that have lost their history never unpin its entries, and take nothing over from a
 * follower. So only an empty datastore brings such a follower back.
 */
import type { Ms } from '#base/brand.ts';
import { restAfterListing } from '../listing-pace.ts';

/** Longer than a change takes to arrive, and than both sides take to list it. */
const divergedAfterMs: Ms = 45_000;
const watchedMax = 1000;

export interface Pinsets {
  /** The pins that the leader's service allocates to the follower. */
  readonly wanted: ReadonlySet<string>;
  /** The state of each pin on the follower. */
  readonly states: ReadonlyMap<string, string>;
}

export interface Comparison {
  /** How many of the wanted pins the follower does not hold. */
  readonly missing: number;
  /** How many of those are not in its pinset. */
  readonly unheard: number;
  /** The pins whose entry on the follower says otherwise than the leader's. */
  readonly contradicted: readonly string[];
}

function comparisonOf({ wanted, states }: Pinsets): Comparison {
  const lacking = [...wanted].filter((cid) => states.get(cid) !== 'pinned');
  const contradicted: string[] = [];
  for (const [cid, state] of states) {
    const isMeant = state !== 'remote';
    if (!state.startsWith('unpin') && isMeant !== wanted.has(cid)) contradicted.push(cid);
  }
  const unheard = lacking.filter((cid) => !states.has(cid)).length;
  return { missing: lacking.length, unheard, contradicted };
}

/** The returned function compares two lists only once, since they outlast many probes. */
export function createComparison(): (pinsets: Pinsets) => Comparison {
  let last: (Pinsets & { readonly result: Comparison }) | null = null;
  return (pinsets) => {
    if (last?.wanted !== pinsets.wanted || last.states !== pinsets.states)
      last = { ...pinsets, result: comparisonOf(pinsets) };
    return last.result;
  };
}

/**
 * The returned function takes the contradicted pins of each comparison, or none if there is no
 * comparison. It returns one that has differed for too long, or null.
 */
export function createDivergenceWatch() {
  let since = new Map<string, Ms>();
  return (contradicted: readonly string[], pins: number, nowMs: Ms): string | null => {
    const known = contradicted.filter((cid) => since.has(cid));
    const watched = [...known, ...contradicted].slice(0, watchedMax);
    since = new Map(watched.map((cid) => [cid, since.get(cid) ?? nowMs]));
    const limitMs = divergedAfterMs + restAfterListing(pins);
    return watched.find((cid) => nowMs - (since.get(cid) ?? nowMs) >= limitMs) ?? null;
  };
}
