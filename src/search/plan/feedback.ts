/** Pseudo-relevance feedback: what the best hits have in common widens a query about a topic. */
import { type ParsedQuery, stopWords } from './query.ts';
import { unitVector } from './vectors.ts';
import { searchable, wordsOf } from './words.ts';

export const feedbackTexts = 10;
export const feedbackVectors = 3;
const termsMax = 10;
const candidatesMax = 40;
const topicWordsMin = 5;

/** A short query, or one with a literal or a filter, asks for one known file. */
export const isAboutTopic = ({ clauses, literals, required }: ParsedQuery): boolean =>
  clauses.length >= topicWordsMin && literals.length + required.length === 0;

export interface Candidate {
  readonly term: string;
  readonly weight: number;
}

/** The terms that are frequent in these texts, best first. */
export function feedbackCandidates(texts: readonly string[]): Candidate[] {
  const terms = new Map<string, { weight: number; texts: number }>();
  for (const [rank, text] of texts.entries()) {
    const words = wordsOf(searchable(text));
    const telling = words.filter(
      ({ folded }) => /^\p{L}{3}/u.test(folded) && !stopWords.has(folded),
    );
    for (const [term, { length }] of Map.groupBy(telling, (word) => word.term)) {
      const known = terms.get(term) ?? { weight: 0, texts: 0 };
      const weight = known.weight + length / words.length / Math.sqrt(rank + 1);
      terms.set(term, { weight, texts: known.texts + 1 });
    }
  }
  return [...terms]
    .filter(([, counts]) => counts.texts > 1)
    .sort(([, a], [, b]) => b.weight - a.weight)
    .slice(0, candidatesMax)
    .map(([term, { weight }]) => ({ term, weight }));
}

/** The best candidates that are also rare in other texts. `idfs` has one number for each. */
export function feedbackTerms(candidates: readonly Candidate[], idfs: readonly number[]): string[] {
  return candidates
    .map(({ term, weight }, at) => ({ term, weight: weight * (idfs[at] ?? 0) }))
    .sort((a, b) => b.weight - a.weight)
    .slice(0, termsMax)
    .map(({ term }) => term);
}

/** The query's vector, moved towards the mean of the others. */
export function movedTowards(query: Float32Array, others: readonly Float32Array[]): Float32Array {
  const sum = query.map((number, at) =>
    others.reduce((total, other) => total + (other[at] ?? 0) / others.length, number),
  );
  const moved = unitVector(sum);
  return typeof moved === 'string' ? query : moved;
}
