/** The cluster's index in OpenSearch: its name, its mapping, and the requests that it takes. */
import type { LogIndex, Ms } from '#base/brand.ts';
import type { OpenSearchConfig } from '#cluster/config/search-schema.ts';
import { createBulk } from './bulk.ts';
import { type Cause, type Client, type Request, reasonOf } from './client.ts';
import type { Document } from './documents.ts';

export interface IndexSettings extends OpenSearchConfig {
  /** Log indexes of different epochs do not compare, so each has an index of its own. */
  readonly epoch: string;
}

/** A query, in OpenSearch's language. */
export type Dsl = Readonly<Record<string, unknown>>;

export interface SearchHit<Field extends keyof Document> {
  readonly _id: string;
  readonly _score: number;
  /** The values by which it was sorted. */
  readonly sort?: readonly string[];
  readonly _source: Pick<Document, Field>;
}

export interface SearchAnswer<Field extends keyof Document> {
  readonly hits: { readonly hits: SearchHit<Field>[] };
  readonly aggregations?: unknown;
}

/** A document to store, or null to delete it. */
export type Write = readonly [id: string, document: Document | null];

/** Raise it with any change of the mapping, or of what is derived from a result. */
const format = 1;
/** The id of the one document that belongs to no pin. */
const progressId = 'progress';
const pageHits = 1000;
const probeMsMax: Ms = 10_000;

const keyword = { type: 'keyword' };
/** The terms come from plan/words.ts. A phrase cannot span the two values of a field. */
const terms = { type: 'text', analyzer: 'whitespace' };
const mappings = {
  dynamic: false,
  _source: { excludes: ['texts', 'names', 'vector_*'] },
  properties: {
    id: keyword,
    kind: keyword,
    cid: keyword,
    file: keyword,
    mediaType: keyword,
    labels: keyword,
    space: keyword,
    pathHash: keyword,
    stamp: { ...keyword, index: false },
    start: { type: 'integer' },
    texts: terms,
    names: terms,
  },
};

export const indexNameOf = ({ prefix, epoch }: IndexSettings): string =>
  `${prefix}-${epoch}-v${format}`;

/** All requests end when `stop` aborts. */
export function createIndexApi(client: Client, settings: IndexSettings, stop: AbortSignal) {
  // Writes go through an alias, so that none can create a deleted index without its mapping.
  const name = indexNameOf(settings);
  const send = <Answer>(request: Request): Promise<Answer> =>
    client.send({ ...request, path: `/${name}${request.path}` }, stop);
  const vectorFields = new Set<string>();

  async function search<Field extends keyof Document>(
    fields: readonly Field[],
    body: Dsl,
    type: 'query_then_fetch' | 'dfs_query_then_fetch' = 'query_then_fetch',
  ): Promise<SearchAnswer<Field>> {
    return send({
      method: 'POST',
      path: `/_search?allow_partial_search_results=false&search_type=${type}`,
      body: { _source: fields.length > 0 && fields, track_total_hits: false, ...body },
    });
  }

  /** A field's dimensions are fixed, so each number of them has its own. */
  async function addVectorFields(writes: readonly Write[]): Promise<void> {
    for (const field of writes.flatMap(([, document]) => Object.keys(document ?? {}))) {
      if (!field.startsWith('vector_') || vectorFields.has(field)) continue;
      const dimension = Number(field.slice('vector_'.length));
      const method = { name: 'hnsw', engine: 'lucene', space_type: 'cosinesimil' };
      const properties = { [field]: { type: 'knn_vector', dimension, method } };
      await send({ method: 'PUT', path: '/_mapping', body: { properties } });
      vectorFields.add(field);
    }
  }

  /** The log index up to which all changes are searchable; null if there is no index. */
  async function progress(timeoutMs?: Ms): Promise<LogIndex | null> {
    const answer = await send<{ found?: boolean; _version?: number; error?: Cause }>({
      method: 'GET',
      path: `/_doc/${progressId}`,
      accepted: [404],
      ...(timeoutMs && { timeoutMs }),
    });
    if (answer.found !== undefined) return answer._version ?? 0;
    if (answer.error?.type === 'index_not_found_exception') return null;
    throw client.failure("the answer is not one of OpenSearch's");
  }

  const bulk = createBulk({
    send: (body) => send({ method: 'POST', path: '/_bulk?require_alias=true', body }),
    probe: () => progress(probeMsMax),
    failure: client.failure,
  });

  async function* scan<Field extends keyof Document>(fields: readonly Field[], body: Dsl) {
    for (let after: readonly string[] | undefined; ;) {
      const { hits }: SearchAnswer<Field> = await search(fields, {
        sort: ['id'],
        size: pageHits,
        ...body,
        search_after: after,
      });
      yield* hits.hits;
      after = hits.hits[pageHits - 1]?.sort;
      if (after === undefined) return;
    }
  }

  return {
    search,
    /** All matches, in the order of their ids. */
    scan: <Field extends keyof Document>(fields: readonly Field[], query: Dsl) =>
      scan(fields, { query }),
    /** The same without reading the documents, whose sort values have all that is needed. */
    async *stamps(query: Dsl): AsyncGenerator<Pick<Document, 'id' | 'stamp'>, undefined> {
      const body = { query, sort: ['id', 'stamp'], stored_fields: '_none_' };
      for await (const { sort: [id = '', stamp = ''] = [] } of scan([], body)) yield { id, stamp };
    },
    /** The documents that exist, by id. */
    get: async <Field extends keyof Document>(fields: readonly Field[], ids: readonly string[]) => {
      const body = { query: { ids: { values: ids } }, size: ids.length };
      const hits = ids.length === 0 ? [] : (await search(fields, body)).hits.hits;
      return new Map(hits.map(({ _id, _source }) => [_id, _source]));
    },
    write: async (writes: readonly Write[], version: LogIndex): Promise<void> => {
      if (writes.length === 0) return;
      await addVectorFields(writes);
      await bulk.write(writes, version);
    },
    /** Makes all writes searchable. */
    refresh: async (): Promise<void> => {
      const { _shards } = await send<{ _shards: { failed: number } }>({
        method: 'POST',
        path: '/_refresh',
      });
      if (_shards.failed > 0) throw client.failure(`${_shards.failed} shards were not refreshed`);
    },
    progress,
    refused: bulk.refused,
    setProgress: (index: LogIndex): Promise<void> => bulk.write([[progressId, {}]], index),
    create: async (): Promise<void> => {
      const index = {
        number_of_shards: settings.shards,
        number_of_replicas: settings.replicas,
        knn: true,
        'knn.derived_source.enabled': false,
        // A deleted document's version is kept this long, and refuses a former leader's writes.
        gc_deletes: '10m',
      };
      const body = { settings: { index }, mappings };
      const { error } = await send<{ error?: Cause }>({
        method: 'PUT',
        path: '-data',
        body,
        accepted: [400],
      });
      if (error !== undefined && error.type !== 'resource_already_exists_exception')
        throw client.failure(`the index was not created: ${reasonOf(error)}`);
      // The alias comes last, because reads fail while the shards start.
      await send({ method: 'PUT', path: `-data/_alias/${name}` });
    },
  };
}
export type IndexApi = ReturnType<typeof createIndexApi>;
