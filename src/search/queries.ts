/** Answers searches from this node's index, with their freshness and what may be missing. */
import type { Ms } from '../base/brand.ts';
import { AgentError, errorText } from '../base/error.ts';
import type { Replica } from '../node/replica/replica.ts';
import { within } from '../system/deadline.ts';
import type { Answer, ReadOptions, SearchApi } from './api.ts';
import type { Embedder } from './embed/embedder.ts';
import type { RowReader } from './jobs/row-reader.ts';
import type { Meaning } from './local/file-query.ts';
import type { IndexCall, LocalIndex } from './local/local-index.ts';

export interface QueriesDeps {
  readonly replica: Pick<Replica, 'read' | 'staleMs'>;
  readonly reader: RowReader;
  readonly local: LocalIndex;
  readonly embedder: Embedder;
  /** Why this node keeps no search index, or null. */
  readonly whyOff: () => string | null;
}

type Queries = Pick<SearchApi, 'files' | 'text' | 'vectors' | 'neighbors' | 'path' | 'totals'>;

const totalsWaitMs: Ms = 5000;

export function createQueries({ replica, reader, local, embedder, whyOff }: QueriesDeps): Queries {
  async function prepare({ consistency, timeoutMs }: ReadOptions): Promise<void> {
    const why = whyOff();
    if (why !== null) throw new AgentError('forbidden', `this node does not search: ${why}`);
    if (consistency === 'linearizable') await replica.read(timeoutMs);
  }

  async function ask<T>(
    { consistency, timeoutMs }: ReadOptions,
    query: (call: IndexCall) => Promise<T>,
  ): Promise<Answer<T>> {
    const isLocal = consistency === 'local';
    const staleMs = isLocal ? replica.staleMs() : 0;
    // A local read prefers an incomplete answer to none.
    const asked = local.ask(isLocal ? timeoutMs / 2 : timeoutMs, query);
    const { behindMs, ...answer } = await within(timeoutMs, 'the search index', asked);
    const lag = "this node's search index is still catching up";
    if (behindMs !== 0 && !isLocal) throw new AgentError('timeout', lag);
    return {
      ...answer,
      staleMs: staleMs === null || behindMs === null ? null : staleMs + behindMs,
      notice: behindMs === 0 ? null : `${lag}, so results may be missing`,
    };
  }

  /** The query's embedding, or why there is none. */
  async function meaningOf(words: string, timeoutMs: Ms): Promise<Meaning | string> {
    const { model, similarityMin } = embedder;
    if (model === null || !embedder.isUsable()) return embedder.status().detail ?? '';
    if ((await reader.counts()).vector === 0) return 'no content has embeddings yet';
    try {
      const [vector] = await within(timeoutMs, `the model ${model}`, embedder.embed([words]));
      return { model, similarityMin, vector: vector as Float32Array };
    } catch (thrown) {
      return errorText(thrown);
    }
  }

  const prepared =
    <Query, T>(query: (call: IndexCall, asked: Query) => Promise<T>) =>
    async (asked: Query, options: ReadOptions): Promise<Answer<T>> => {
      await prepare(options);
      return ask(options, (call) => query(call, asked));
    };

  return {
    files: async (query, options) => {
      await prepare(options);
      const { parseQuery } = await import('./plan/query.ts');
      const prose = query.operators
        ? parseQuery(query.words, true).prose || query.words
        : query.words;
      const meaning = query.mode === 'text' ? null : await meaningOf(prose, options.timeoutMs);
      const usable = typeof meaning === 'string' ? null : meaning;
      const answer = await ask(options, (call) => call('files', query, usable));
      if (answer.value.mode === query.mode) return answer;
      const why =
        usable === null
          ? meaning
          : `the embeddings are not from ${usable.model}; run 'bellwether index rebuild'`;
      const notices = [`searched by text only: ${why}`, answer.notice];
      return { ...answer, notice: notices.filter(Boolean).join('. ') };
    },
    text: prepared((call, query) => call('text', query)),
    vectors: prepared((call, query) => call('vectors', query)),
    neighbors: prepared((call, query) => call('neighbors', query)),
    path: prepared((call, query) => call('path', query)),
    totals: async () =>
      whyOff() === null ? (await local.ask(totalsWaitMs, (call) => call('totals'))).value : null,
  };
}
