/**
 * MaxScore pruning for BM25. Sections that hold only frequent phrases of a query
 * need no score if those phrases together cannot reach the score of the hits that are wanted.
 */

export interface Counted {
  /** How many sections hold the phrase. */
  readonly sections: number;
}

/** However often a section repeats a phrase, it gains at most k1 + 1 times its IDF. */
const gainMax = 2.2;
/** A phrase in more sections than this is frequent. */
const frequentSections = 2000;

/**
 * How many of the phrases, sorted with the rarest first, the first pass takes: all that are not
 * frequent, and at least one that occurs.
 */
export function firstPassOf(phrases: readonly Counted[]): number {
  const rare = phrases.filter(({ sections }) => sections <= frequentSections).length;
  return Math.max(rare, phrases.findIndex(({ sections }) => sections > 0) + 1);
}

/** A section that reaches `score` holds one of the first so many of the sorted phrases. */
export function essentialOf(phrases: readonly Counted[], total: number, score: number): number {
  let reach = 0;
  const last = phrases.findLastIndex(({ sections }) => {
    const idf = Math.log((total - sections + 0.5) / (sections + 0.5));
    reach += gainMax * Math.max(idf, 1e-6);
    return reach >= score;
  });
  return last + 1;
}
