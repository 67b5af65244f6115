/**
 * The ranked lists of files from OpenSearch. Every file is looked up in the catalog's pins, so a
 * removed pin is gone from the results before its documents are.
 */
import type { FileQuery } from '../api.ts';
import {
  chunksMax,
  type FileLists,
  type Found,
  fileNameOf,
  rankedMin,
  sectionsMax,
} from '../find-files.ts';
import { chunkCharactersMax } from '../plan/chunks.ts';
import { type Clause, holds, type ParsedQuery } from '../plan/query.ts';
import { onePerFile, sumScores } from '../plan/ranking.ts';
import { vectorIn } from '../plan/vectors.ts';
import type { StoredResults } from '../stored-results.ts';
import { clausesIn, filtersOf, type TermField, termFields } from './clauses.ts';
import { sectionIdOf, spaceOf, vectorFieldOf } from './documents.ts';
import type { IndexApi, SearchHit } from './index-api.ts';
import { conditionOf, type FileCondition } from './operators.ts';

const fields = ['cid', 'path', 'file', 'mediaType'] as const;

interface Counts {
  readonly counts: { readonly buckets: readonly { readonly doc_count: number }[] };
}

export function createRemoteFileLists(
  index: IndexApi,
  results: Pick<StoredResults, 'pin'>,
  query: FileQuery,
  parsed: ParsedQuery,
): FileLists<string> {
  const filesMax = Math.max(rankedMin, query.limit);
  let resolved: Promise<FileCondition> | null = null;
  const condition = (): Promise<FileCondition> => {
    resolved ??= conditionOf(index, parsed, filtersOf(query));
    return resolved;
  };

  async function foundIn(
    hits: readonly SearchHit<(typeof fields)[number]>[],
  ): Promise<Found<string>[]> {
    const folder = query.within?.path ?? '';
    const inside = hits.filter(
      ({ _source }) => !folder || `${_source.path}/`.startsWith(`${folder}/`),
    );
    const files = Map.groupBy(inside, ({ _source }) => _source.file);
    const passing = await (await condition()).passing([...files.keys()]);
    return [...files].flatMap(([file, [best]]) => {
      const pin = best && passing.has(file) ? results.pin(best._source.cid) : null;
      if (best === undefined || pin === null) return [];
      const { cid, path, mediaType } = best._source;
      const name = fileNameOf(path, pin.name);
      const ofPin = { pinName: pin.name, pinAtMs: pin.createdAtMs };
      return [{ id: best._id, cid, path, name, ...ofPin, mediaType, score: best._score }];
    });
  }

  async function ranked(field: TermField, clauses: readonly Clause[], pattern: string | null) {
    const { filter } = await condition();
    const body = {
      query: { bool: { must: clausesIn(field, clauses), filter } },
      // A pattern may fail on a file's best section and match another.
      ...(pattern === null && { collapse: { field: 'file' } }),
    };
    const asked = pattern === null ? fields : ([...fields, 'body'] as const);
    let found: Found<string>[] = [];
    for (let from = 0; from < sectionsMax && found.length < filesMax;) {
      const size = Math.min(Math.max(filesMax, from), sectionsMax - from);
      // The frequencies of all shards count, so a file's score does not depend on its shard.
      const { hits } = await index.search(asked, { ...body, from, size }, 'dfs_query_then_fetch');
      const held = hits.hits.filter(
        ({ _source }) => pattern === null || holds(_source.body ?? '', pattern),
      );
      found = onePerFile([...found, ...(await foundIn(held))]);
      if (hits.hits.length < size) break;
      from += size;
    }
    return found.slice(0, filesMax);
  }

  async function inBoth(
    clauses: readonly Clause[],
    pattern: string | null,
  ): Promise<Found<string>[]> {
    const lists = await Promise.all(termFields.map((field) => ranked(field, clauses, pattern)));
    return sumScores(lists).slice(0, filesMax);
  }

  return {
    byTerms: (clauses) => (clauses.length === 0 ? [] : inBoth(clauses, null)),
    holding: ({ clause, pattern }) => inBoth([clause], pattern),
    hasVectors: async (collection, dimensions) => {
      const inSpace = { term: { space: spaceOf(collection, dimensions) } };
      const { hits } = await index.search([], { query: inSpace, size: 1, terminate_after: 1 });
      return hits.hits.length > 0;
    },
    byVector: async (collection, vector) => {
      const inSpace = { term: { space: spaceOf(collection, vector.length) } };
      const filter = { bool: { filter: [inSpace, (await condition()).filter] } };
      const knn = {
        [vectorFieldOf(vector.length)]: { vector: Array.from(vector), k: chunksMax, filter },
      };
      const { hits } = await index.search(fields, { query: { knn }, size: chunksMax });
      const found = (await foundIn(hits.hits)).slice(0, filesMax);
      // Lucene's score is (1 + cosine) / 2.
      return found.map((hit) => ({ ...hit, score: 2 * hit.score - 1 }));
    },
    texts: async (ids) => {
      const sections = ids.filter((id) => id.includes('/vector/')).map(sectionIdOf);
      const documents = await index.get(['body', 'start'], [...ids, ...sections]);
      return ids.map((id) => {
        const { body, start = 0 } = documents.get(id) ?? {};
        const section = documents.get(sectionIdOf(id))?.body ?? '';
        return body ?? section.slice(start, start + chunkCharactersMax);
      });
    },
    vectors: async (ids) =>
      [...(await index.get(['vectorBase64'], ids)).values()]
        .map(vectorIn)
        .filter((vector) => vector instanceof Float32Array),
    idfs: async (terms) => {
      const filters = [{ term: { kind: 'text' } }, ...terms.map((texts) => ({ term: { texts } }))];
      const answer = await index.search([], {
        size: 0,
        aggs: { counts: { filters: { filters } } },
      });
      const { buckets } = (answer.aggregations as Counts).counts;
      const [sections = 0, ...counts] = buckets.map(({ doc_count }) => doc_count);
      return counts.map((count) => (count === 0 ? 0 : Math.log(sections / count)));
    },
  };
}
