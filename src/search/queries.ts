/** Answers searches from the right engine, with their freshness and what may be missing. */
import type { CidText, Ms } from '../base/brand.ts';
import { AgentError, errorText } from '../base/error.ts';
import type { Replica } from '../node/replica/replica.ts';
import { withDeadline, within } from '../system/deadline.ts';
import { type IndexingKind, isReserved } from '../wire/reserved-keys.ts';
import type { Answer, IndexTotals, ReadOptions, SearchApi } from './api.ts';
import type { Embedder } from './embed/embedder.ts';
import type { Engine, FileEngine } from './file-engine.ts';
import type { Meaning } from './find-files.ts';
import { rowsBelow } from './jobs/file-rows.ts';
import { sourceOf } from './jobs/layer-rows.ts';
import type { RowReader } from './jobs/row-reader.ts';
import type { LocalIndex } from './local/local-index.ts';
import type { RemoteIndex } from './opensearch/remote-index.ts';

export interface QueriesDeps {
  readonly replica: Pick<Replica, 'read' | 'staleMs'>;
  readonly reader: RowReader;
  readonly local: LocalIndex;
  /** Has the files and their vectors, unless it is null. */
  readonly remote: RemoteIndex | null;
  readonly embedder: Embedder;
  /** Why this node keeps no search index, or null. */
  readonly whyOff: () => string | null;
}

type Queries = Pick<SearchApi, 'files' | 'text' | 'vectors' | 'neighbors' | 'path' | 'totals'>;

const totalsWaitMs: Ms = 5000;

export function createQueries(deps: QueriesDeps): Queries {
  const { replica, reader, local, remote, embedder, whyOff } = deps;
  const files: FileEngine = remote ?? local;

  async function prepare({ consistency, timeoutMs }: ReadOptions): Promise<void> {
    const why = whyOff();
    if (why !== null) throw new AgentError('forbidden', `this node does not search: ${why}`);
    if (consistency === 'linearizable') await replica.read(timeoutMs);
  }

  async function ask<Asked, T>(
    engine: Engine<Asked>,
    { consistency, timeoutMs }: ReadOptions,
    query: (queries: Asked) => Promise<T>,
  ): Promise<Answer<T>> {
    const isLocal = consistency === 'local';
    const staleMs = isLocal ? replica.staleMs() : 0;
    // A local read prefers an incomplete answer to none.
    const waitMs = isLocal ? timeoutMs / 2 : timeoutMs;
    const { behindMs, missing, ...answer } = await withDeadline(timeoutMs, engine.name, (signal) =>
      engine.ask({ waitMs, signal }, query),
    );
    const lag = `${engine.name} is still catching up`;
    if (behindMs !== 0 && !isLocal) throw new AgentError('timeout', lag);
    const notices = [behindMs !== 0 && `${lag}, so results may be missing`, missing];
    return {
      ...answer,
      staleMs: staleMs === null || behindMs === null ? null : staleMs + behindMs,
      notice: notices.filter(Boolean).join('. ') || null,
    };
  }

  /** The query's embedding, or why there is none. */
  async function meaningOf(words: string, timeoutMs: Ms): Promise<Meaning | string> {
    const { model, similarityMin } = embedder;
    if (model === null || !embedder.isUsable()) return embedder.status().detail ?? '';
    if ((await reader.counts()).vector === 0) return 'no content has embeddings yet';
    try {
      const [vector] = await within(
        timeoutMs,
        `the model ${model}`,
        embedder.embed([words], 'query'),
      );
      return { model, similarityMin, vector: vector as Float32Array };
    } catch (thrown) {
      return errorText(thrown);
    }
  }

  /** Why a search inside this CID may find nothing whatever its words, or null. */
  async function whyUnsearchable(cid: CidText): Promise<string | null> {
    const has = async (kind: IndexingKind): Promise<boolean> =>
      (await reader.rows(kind, [cid])).some((row) => row !== null);
    if ((await has('queue')) || (await has('job'))) return `${cid} is still being indexed`;
    if (await has('pin')) return null;
    return `${cid} is not an indexed pin; 'bellwether index rebuild CID' indexes a pin`;
  }

  async function read<Asked, T>(
    engine: Engine<Asked>,
    options: ReadOptions,
    query: (queries: Asked) => Promise<T>,
  ): Promise<Answer<T>> {
    await prepare(options);
    return ask(engine, options, query);
  }

  async function totals(): Promise<IndexTotals> {
    const how = { waitMs: totalsWaitMs, signal: new AbortController().signal };
    const [{ value, missing }, others] = await Promise.all([
      local.ask(how, (index) => index.totals()),
      remote?.collections().catch(errorText) ?? [],
    ]);
    const hasFailed = typeof others === 'string';
    const notice = [value.notice, missing, hasFailed && others].filter(Boolean).join('. ');
    const collections = [...(hasFailed ? [] : others), ...value.collections];
    return { ...value, collections, ...(notice && { notice }) };
  }

  return {
    files: async (query, options) => {
      await prepare(options);
      const { parseQuery } = await import('./plan/query.ts');
      const prose = query.operators
        ? parseQuery(query.words, true).prose || query.words
        : query.words;
      const meaning = query.mode === 'text' ? null : await meaningOf(prose, options.timeoutMs);
      const usable = typeof meaning === 'string' ? null : meaning;
      const hidesOld = !query.allVersions && query.within === undefined;
      const { names, folded } = await reader.query('tree.searched', {});
      const filtered = { ...query, names, without: hidesOld ? folded : [] };
      const answer = await ask(files, options, (index) => index.files(filtered, usable));
      const { hits, mode } = answer.value;
      const why =
        usable === null
          ? meaning
          : `the embeddings are not from ${usable.model}; run 'bellwether index rebuild'`;
      const notices = [
        hits.length === 0 && query.within && (await whyUnsearchable(query.within.cid)),
        mode !== query.mode && `searched by text only: ${why}`,
        answer.notice,
      ];
      return { ...answer, notice: notices.filter(Boolean).join('. ') || null };
    },
    text: async (query, options) => {
      const answer = await read(files, options, (index) => index.text(query));
      const source = await sourceOf(reader, query.cid, query.path);
      const partial = await rowsBelow(reader, 'partial', `${source}/`);
      const unread = partial.find(({ value }) => value.path === query.path)?.value.reason;
      return { ...answer, value: { ...answer.value, ...(unread && { unread }) } };
    },
    vectors: (query, options) => {
      const engine: FileEngine = isReserved(query.collection ?? '') ? files : local;
      return read(engine, options, (index) => index.vectors(query));
    },
    neighbors: (query, options) => read(local, options, (index) => index.neighbors(query)),
    path: (query, options) => read(local, options, (index) => index.path(query)),
    totals: async () => (whyOff() === null ? totals() : null),
  };
}
