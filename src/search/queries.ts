/** Answers searches from the right engine, with their freshness and what may be missing. */
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError, errorText } from '#base/error.ts';
import { withDeadline, within } from '#base/system/deadline.ts';
import { type IndexingKind, isReserved } from '#base/wire/reserved-keys.ts';
import { plural } from '#base/words.ts';
import type { Replica } from '#cluster/replica/replica.ts';
import type { Answer, IndexTotals, ReadOptions, SearchApi } from './api.ts';
import type { Embedder } from './embed/embedder.ts';
import type { Engine, FileEngine } from './file-engine.ts';
import type { Meaning } from './find-files.ts';
import { rowsBelow } from './jobs/file-rows.ts';
import { layerSourceOf } from './jobs/layer-rows.ts';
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
const jobsReadMax = 1000;

/** Why a query has no embedding. `isLate`: the model is loading or busy, and may answer later. */
interface NoMeaning {
  readonly why: string;
  readonly isLate?: boolean;
}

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
  ): Promise<{ answer: Answer<T>; isBehind: boolean }> {
    const isLocal = consistency !== 'linearizable';
    const staleMs = isLocal ? replica.staleMs() : 0;
    // A local read prefers an incomplete answer to none.
    const waitMs = isLocal ? timeoutMs / 2 : timeoutMs;
    const { behindMs, missing, ...found } = await withDeadline(timeoutMs, engine.name, (signal) =>
      engine.ask({ waitMs, signal }, query),
    );
    const lag = `${engine.name} is still catching up`;
    if (behindMs !== 0 && !isLocal) throw new AgentError('timeout', lag);
    const notices = [behindMs !== 0 && `${lag}, so results may be missing`, missing];
    const answer = {
      ...found,
      staleMs: staleMs === null || behindMs === null ? null : staleMs + behindMs,
      notice: notices.filter(Boolean).join('. ') || null,
    };
    return { answer, isBehind: behindMs !== 0 };
  }

  /** How many pins lack their text or, if the search would use them, their embeddings. */
  async function pendingPins(byMeaning: boolean): Promise<number> {
    const { queue, embed, job } = await reader.counts();
    const jobs = job === 0 ? [] : (await reader.list('job', { limit: jobsReadMax })).entries;
    const running = (stage: string) => jobs.filter(({ value }) => value.stage === stage).length;
    return queue + running('text') + (byMeaning ? embed + running('vectors') : 0);
  }

  /** The query's embedding, or why there is none. */
  async function meaningOf(words: string, timeoutMs: Ms): Promise<Meaning | NoMeaning> {
    const { model, similarityMin } = embedder;
    if (model === null || !embedder.isUsable()) return { why: embedder.status().detail ?? '' };
    if ((await reader.counts()).vector === 0) return { why: 'no content has embeddings yet' };
    try {
      const [vector] = await within(
        timeoutMs,
        `the model ${model}`,
        embedder.embed([words], 'query'),
      );
      return { model, similarityMin, vector: vector as Float32Array };
    } catch (thrown) {
      return { why: errorText(thrown), isLate: asAgentError(thrown).code === 'timeout' };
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
    return (await ask(engine, options, query)).answer;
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
    // An index that lacks results, or leaves them to OpenSearch, would count too few.
    const files = remote || missing ? undefined : value.files;
    return { ...value, files, collections, ...(notice && { notice }) };
  }

  return {
    files: async (query, options) => {
      await prepare(options);
      const { parseQuery } = await import('./plan/query.ts');
      const prose = query.operators
        ? parseQuery(query.words, true).prose || query.words
        : query.words;
      // Counted first, so that a pin which is finished meanwhile is either searched or reported.
      const hasModel = embedder.model !== null && embedder.isUsable();
      const queued = await pendingPins(query.mode !== 'text' && hasModel);
      const meaning = query.mode === 'text' ? null : await meaningOf(prose, options.timeoutMs);
      const lack = meaning !== null && 'why' in meaning ? meaning : null;
      const usable = meaning !== null && 'vector' in meaning ? meaning : null;
      const hidesOld = !query.allVersions && query.within === undefined;
      const { names, folded, behind } = await reader.query('tree.searched', {});
      // The last state of a run of edits may be in no queue yet.
      const pending = Math.max(queued, behind);
      const filtered = { ...query, names, without: hidesOld ? folded : [] };
      const { answer, isBehind } = await ask(files, options, (index) =>
        index.files(filtered, usable),
      );
      const { hits, mode } = answer.value;
      const why =
        usable === null
          ? lack?.why
          : `the embeddings are not from ${usable.model}; run 'bellwether index rebuild'`;
      const inside = hits.length === 0 && query.within && (await whyUnsearchable(query.within.cid));
      const pins = `${plural(pending, 'pin is', 'pins are')} still being indexed`;
      const notices = [
        inside || (pending > 0 && `${pins}, so results may be missing`),
        mode !== query.mode && `searched by text only: ${why}`,
        answer.notice,
      ];
      const incomplete = pending > 0 || isBehind || lack?.isLate === true;
      const value = { ...answer.value, ...(incomplete && { incomplete }) };
      return { ...answer, value, notice: notices.filter(Boolean).join('. ') || null };
    },
    text: async (query, options) => {
      const answer = await read(files, options, (index) => index.text(query));
      const source = await layerSourceOf(reader, query.cid, query.path);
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
