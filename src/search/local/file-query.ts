/** Finds files by their words, their meaning or both. */
import type { DatabaseSync } from 'node:sqlite';
import { statement } from '../../catalog/query.ts';
import type { FileHits, FileQuery } from '../api.ts';
import {
  feedbackTerms,
  feedbackTexts,
  feedbackVectors,
  isAboutTopic,
  movedTowards,
} from '../plan/feedback.ts';
import { parseQuery } from '../plan/query.ts';
import { fuseByRank, holdersFirst } from '../plan/ranking.ts';
import { collectionOf } from '../plan/rows.ts';
import { snippetOf } from '../plan/snippet.ts';
import { floatsOf } from '../plan/vectors.ts';
import { createFileLists, type Found } from './file-lists.ts';
import type { VectorSpaces } from './vector-spaces.ts';

/** The query's embedding. */
export interface Meaning {
  readonly model: string;
  readonly vector: Float32Array;
  readonly similarityMin: number;
}

/** Where no file has a word of the query, only a close meaning tells it from nonsense. */
const unmatchedFactor = 2;

/** The inverse document frequency of a term among the sections. */
function idfIn(db: DatabaseSync): (term: string) => number {
  const sections = Number(statement(db, 'SELECT count(*) AS n FROM texts_docsize').get()?.n);
  const holding = statement(db, 'SELECT doc FROM vocabulary WHERE term = ?');
  return (term) => Math.log(sections / Number(holding.get(term)?.doc ?? sections));
}

const vectorOf = (db: DatabaseSync, id: number): Float32Array =>
  floatsOf(statement(db, 'SELECT vector FROM vectors WHERE id = ?').get(id)?.vector as Uint8Array);

/** Uses only the words if there is no `meaning`, or no vector of its model. */
export function findFiles(
  db: DatabaseSync,
  spaces: VectorSpaces,
  query: FileQuery,
  meaning: Meaning | null,
): FileHits {
  const parsed = parseQuery(query.words, query.operators ?? false);
  const lists = createFileLists(db, spaces, query, parsed);
  const space = spaces
    .list()
    .find(
      ({ collection, dimensions }) =>
        meaning !== null &&
        collection === collectionOf(meaning.model) &&
        dimensions === meaning.vector.length,
    );
  const mode = space === undefined ? 'text' : query.mode;
  const byWords = lists.byTerms(parsed.clauses);

  function rank(): Found[] {
    if (mode === 'text' || meaning === null || space === undefined) return byWords;
    if (parsed.clauses.length === 0) return [];
    if (mode === 'hybrid' && parsed.isOnlyIdentifiers) return fuseByRank([byWords]);
    const least = meaning.similarityMin * (byWords.length > 0 ? 1 : unmatchedFactor);
    const near = (vector: Float32Array): Found[] =>
      lists.byVector(space, vector).filter(({ score }) => score >= least);
    const similar = near(meaning.vector);
    if (mode === 'semantic') return similar;
    const fused = fuseByRank([byWords, similar]);
    if (!isAboutTopic(parsed) || fused.length < feedbackTexts) return fused;
    const best = fused.slice(0, feedbackTexts);
    const terms = feedbackTerms(
      best.map(({ text }) => text()),
      idfIn(db),
    );
    const added = terms.map((term) => [[{ terms: [term] }]]);
    const vectors = best
      .flatMap((hit) => similar.find(({ cid, path }) => cid === hit.cid && path === hit.path) ?? [])
      .slice(0, feedbackVectors)
      .map(({ id }) => vectorOf(db, id));
    const widened = fuseByRank([
      // The query's own words count twice.
      lists.byTerms([...parsed.clauses, ...parsed.clauses, ...added]),
      near(movedTowards(meaning.vector, vectors)),
    ]);
    // The best hit stays first, so that feedback cannot displace the one file that was meant.
    return holdersFirst(widened, [fused.slice(0, 1)]);
  }

  const holders = mode === 'semantic' ? [] : parsed.literals.map(lists.holding);
  const hits = holdersFirst(rank(), holders)
    .slice(0, query.limit)
    .map(({ id: _, text, ...hit }) => ({ ...hit, ...snippetOf(text(), parsed) }));
  return { mode, hits };
}
