/** Finds files by their words, their meaning or both, from the ranked lists of any engine. */
import type { Ms } from '#base/brand.ts';
import type { FileHits, FileQuery, Hit } from './api.ts';
import { foldCopies, withoutRepeats } from './plan/copies.ts';
import {
  feedbackCandidates,
  feedbackTerms,
  feedbackTexts,
  feedbackVectors,
  isAboutTopic,
  movedTowards,
} from './plan/feedback.ts';
import { type Clause, type ParsedQuery, parseQuery, type Requirement } from './plan/query.ts';
import { fuseByRank, holdersFirst } from './plan/ranking.ts';
import { collectionOf } from './plan/rows.ts';
import { snippetOf } from './plan/snippet.ts';

/** The query's embedding. */
export interface Meaning {
  readonly model: string;
  readonly vector: Float32Array;
  readonly similarityMin: number;
}

/** A hit whose snippet has yet to be made. */
export interface Found<Id> extends Omit<Hit, 'snippet' | 'marks'> {
  /** Identifies the section, name or vector that was found. */
  readonly id: Id;
  /** When its pin was made. */
  readonly pinAtMs: Ms;
}

type Awaitable<T> = T | Promise<T>;

/** What an engine provides for one query. Lists are within its filters, and have a file once. */
export interface FileLists<Id> {
  byTerms(clauses: readonly Clause[]): Awaitable<Found<Id>[]>;
  holding(literal: Requirement): Awaitable<Found<Id>[]>;
  hasVectors(collection: string, dimensions: number): Awaitable<boolean>;
  /** The scores are cosines. */
  byVector(collection: string, vector: Float32Array): Awaitable<Found<Id>[]>;
  /** For each id, the section, the name, or the start of the chunk that a vector was made from. */
  texts(ids: readonly Id[]): Awaitable<string[]>;
  /** Leaves out those that have been removed since they were found. */
  vectors(ids: readonly Id[]): Awaitable<Float32Array[]>;
  /** The inverse document frequency of each term among the sections. */
  idfs(terms: readonly string[]): Awaitable<number[]>;
}

/** Each ranking is at least this long before they are fused. */
export const rankedMin = 100;
/** A file has many sections and chunks, so more of those are read. */
export const sectionsMax = 2000;
export const chunksMax = 400;
/** Where no file has a word of the query, only a close meaning tells it from nonsense. */
const unmatchedFactor = 2;

export const fileNameOf = (path: string, pinName: string): string =>
  path.split('/').at(-1) || pinName;

/** Splits `KEY=VALUE` or `KEY`. */
export const labelIn = (filter: string): string[] =>
  /^([^=]*)=(.*)$/s.exec(filter)?.slice(1) ?? [filter];

const idsOf = <Id>(hits: readonly Found<Id>[]): Id[] => hits.map(({ id }) => id);

/** Uses only the words if there is no `meaning`, or no vector of its model. */
export async function findFiles<Id>(
  listsFor: (query: FileQuery, parsed: ParsedQuery) => FileLists<Id>,
  query: FileQuery,
  meaning: Meaning | null,
): Promise<FileHits> {
  const parsed = parseQuery(query.words, query.operators ?? false);
  const lists = listsFor(query, parsed);
  const collection = collectionOf(meaning?.model ?? '');
  const [byWords, hasVectors] = await Promise.all([
    lists.byTerms(parsed.clauses),
    meaning !== null && lists.hasVectors(collection, meaning.vector.length),
  ]);
  const mode = hasVectors ? query.mode : 'text';

  async function rank(): Promise<Found<Id>[]> {
    if (mode === 'text' || meaning === null) return byWords;
    if (parsed.clauses.length === 0) return [];
    if (mode === 'hybrid' && parsed.isOnlyIdentifiers) return fuseByRank([byWords]);
    const least = meaning.similarityMin * (byWords.length > 0 ? 1 : unmatchedFactor);
    const near = async (vector: Float32Array): Promise<Found<Id>[]> =>
      (await lists.byVector(collection, vector)).filter(({ score }) => score >= least);
    const similar = await near(meaning.vector);
    if (mode === 'semantic') return similar;
    const fused = fuseByRank([byWords, similar]);
    if (!isAboutTopic(parsed) || fused.length < feedbackTexts) return fused;
    const best = fused.slice(0, feedbackTexts);
    const candidates = feedbackCandidates(await lists.texts(idsOf(best)));
    const terms = feedbackTerms(candidates, await lists.idfs(candidates.map(({ term }) => term)));
    const added = terms.map((term) => [[{ terms: [term] }]]);
    const chunks = best
      .flatMap((hit) => similar.find(({ cid, path }) => cid === hit.cid && path === hit.path) ?? [])
      .slice(0, feedbackVectors);
    const moved = movedTowards(meaning.vector, await lists.vectors(idsOf(chunks)));
    const widened = await Promise.all([
      // The query's own words count twice.
      lists.byTerms([...parsed.clauses, ...parsed.clauses, ...added]),
      near(moved),
    ]);
    // The best hit stays first, so that feedback cannot displace the one file that was meant.
    return holdersFirst(fuseByRank(widened), [fused.slice(0, 1)]);
  }

  const holders = await Promise.all(mode === 'semantic' ? [] : parsed.literals.map(lists.holding));
  const ranked = foldCopies(holdersFirst(await rank(), holders), query);
  let hits: Hit[] = [];
  for (let from = 0; from < ranked.length && hits.length < query.limit; from += query.limit) {
    const found = ranked.slice(from, from + query.limit);
    const texts = await lists.texts(idsOf(found));
    const more = found.map(({ id: _id, pinAtMs: _pinAtMs, ...hit }, at) => ({
      ...hit,
      ...snippetOf(texts[at] ?? '', parsed),
    }));
    hits.push(...more);
    if (!query.allVersions) hits = withoutRepeats(hits);
  }
  return { mode, hits: hits.slice(0, query.limit) };
}
