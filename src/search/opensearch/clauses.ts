/** Translates parsed queries to OpenSearch's language. Nothing that a user types becomes syntax. */
import type { FileFilter } from '../api.ts';
import { labelIn } from '../find-files.ts';
import type { Clause, Phrase } from '../plan/query.ts';
import { labelTermOf } from './documents.ts';
import type { Dsl } from './index-api.ts';

export const termFields = ['texts', 'names'] as const;
export type TermField = (typeof termFields)[number];

/** OpenSearch refuses a query with more than 1,024 terms and phrases. Filters take some. */
const leavesMax = 800;
const phrasesMax = 64;
/** A prefix matches all words that begin so, and this many of them count for the score. */
const scoredWordsMax = 8;

function phraseIn(field: TermField, { terms, isPrefix }: Phrase): Dsl {
  if (!isPrefix) return { match_phrase: { [field]: terms.join(' ') } };
  // match_phrase_prefix tries only 50 words. The pattern of a prefix checks the order instead.
  const value = terms.at(-1);
  const scored = { value, rewrite: `top_terms_blended_freqs_${scoredWordsMax}` };
  return {
    bool: {
      must: terms.length > 1 ? [phraseIn(field, { terms: terms.slice(0, -1) })] : [],
      filter: { prefix: { [field]: { value } } },
      should: { prefix: { [field]: scored } },
    },
  };
}

/** Matches any of the clauses. One that is repeated weighs more. */
export function clausesIn(field: TermField, clauses: readonly Clause[]): Dsl {
  const should: Dsl[] = [];
  let leaves = 0;
  for (const same of Map.groupBy(clauses.flat(), (all) => JSON.stringify(all)).values()) {
    const phrases = same[0]?.slice(0, phrasesMax) ?? [];
    for (const { isPrefix } of phrases) leaves += isPrefix ? scoredWordsMax + 2 : 1;
    if (leaves > leavesMax) break;
    const must = phrases.map((phrase) => phraseIn(field, phrase));
    should.push({ bool: { must, boost: same.length } });
  }
  return { bool: { should, minimum_should_match: 1 } };
}

/** OpenSearch takes 65,536 values in one `terms` query. */
const termsMax = 50_000;

/** Paths are not indexed, so the caller checks that of `within`. */
export function filtersOf({ mediaType, labels, within, without = [] }: FileFilter): Dsl[] {
  const filters: Dsl[] = labels.map((label) => ({ term: { labels: labelTermOf(labelIn(label)) } }));
  const type = mediaType?.toLowerCase();
  if (type?.endsWith('*')) filters.push({ prefix: { mediaType: type.slice(0, -1) } });
  else if (type !== undefined) filters.push({ term: { mediaType: type } });
  if (within !== undefined) filters.push({ term: { cid: within.cid } });
  for (let at = 0; at < without.length; at += termsMax)
    filters.push({ bool: { must_not: { terms: { cid: without.slice(at, at + termsMax) } } } });
  return filters;
}
