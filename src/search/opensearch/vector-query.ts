/** Answers a query by a user's own vector on the collections that indexing has made. */
import type { IndexTotals, VectorHit, VectorQuery } from '../api.ts';
import { keyOf } from '../plan/rows.ts';
import { checkVectorQuery, queryVectorOf } from '../plan/vector-query.ts';
import { dot, vectorIn } from '../plan/vectors.ts';
import { hashOf, resultIdOf, spaceOf, vectorFieldOf } from './documents.ts';
import type { Dsl, IndexApi } from './index-api.ts';

interface Spaces {
  readonly spaces: { readonly buckets: readonly { key: string; doc_count: number }[] };
}

const spacesMax = 100;
/** Fewer candidates than this make an approximate search miss many neighbours. */
const candidatesMin = 100;

/** The largest first. */
export async function collectionsIn(index: IndexApi): Promise<IndexTotals['collections']> {
  const aggs = { spaces: { terms: { field: 'space', size: spacesMax } } };
  const { aggregations } = await index.search([], { size: 0, aggs });
  return (aggregations as Spaces).spaces.buckets.map(({ key, doc_count }) => {
    const [name, dimensions] = JSON.parse(key) as [string, number];
    return { name, dimensions, vectors: doc_count, backlog: 0 };
  });
}

/** The value of a chunk has these four fields beside its vector. */
function filterOf(collection: string, field: string, value: unknown): Dsl {
  if (field === 'collection' && value === collection) return { match_all: {} };
  if (field === 'path' && typeof value === 'string') return { term: { pathHash: hashOf(value) } };
  if (field === 'mediaType' && typeof value === 'string') return { term: { mediaType: value } };
  if (field === 'start' && typeof value === 'number' && value === (value | 0))
    return { term: { start: value } };
  return { match_none: {} };
}

export async function findRemoteVectors(index: IndexApi, query: VectorQuery): Promise<VectorHit[]> {
  const unit = queryVectorOf(query);
  const spaces = (await collectionsIn(index)).map(({ name, dimensions }) => ({
    collection: name,
    dimensions,
  }));
  const space = checkVectorQuery(query, spaces);
  if (space === null) return [];
  const { collection, dimensions } = space;
  const field = vectorFieldOf(dimensions);
  const vector = Array.from(unit);
  const wanted = Object.entries(query.filter).map(([name, value]) =>
    filterOf(collection, name, value),
  );
  const filter = {
    bool: { filter: [{ term: { space: spaceOf(collection, dimensions) } }, ...wanted] },
  };
  const params = { field, query_value: vector, space_type: 'cosinesimil' };
  const nearest = query.exact
    ? { script_score: { query: filter, script: { lang: 'knn', source: 'knn_score', params } } }
    : { knn: { [field]: { vector, k: Math.max(candidatesMin, query.limit), filter } } };
  const fields = ['path', 'mediaType', 'start', 'vectorBase64'] as const;
  const { hits } = await index.search(fields, { query: nearest, size: query.limit });
  return hits.hits.map(({ _id, _source }) => ({
    key: keyOf('vector', resultIdOf(_id)),
    score: Math.max(-1, Math.min(1, dot(unit, vectorIn(_source) as Float32Array))),
    value: { ..._source, collection },
  }));
}
