/**
 * The agent's side of the search index. It remembers which rows have changed, and has the index
 * process catch up soon afterwards and before every query. The process runs only while it is used.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { createChildService } from '#base/system/child-service.ts';
import { within } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { prefixOf } from '#base/wire/reserved-keys.ts';
import { workerFile } from '#base/worker-file.ts';
import type { RowName } from '#cluster/catalog/index/index-changes.ts';
import type { CatalogStore } from '#cluster/log/api.ts';
import type { IndexTotals, Neighbors, NeighborsQuery, Path, PathQuery } from '../api.ts';
import type { Engine, EngineAnswer, FileQueries } from '../file-engine.ts';
import type { ReadPack } from '../packs/pack-store.ts';
import { resultKeyIn } from '../plan/rows.ts';
import type { IndexLocation } from './database.ts';
import type { IndexFunctions } from './index-process.ts';
import { createPackFeed } from './pack-feed.ts';

export interface LocalQueries extends FileQueries {
  neighbors(query: NeighborsQuery): Promise<Neighbors>;
  path(query: PathQuery): Promise<Path>;
  totals(): Promise<IndexTotals>;
}

export interface LocalIndex extends Engine<LocalQueries> {
  /** See `CatalogStore.onRowsChanged`. */
  onRowsChanged(rows: readonly RowName[] | null): void;
  /** The files of current versions; null if the index lacks some. It never starts the process. */
  countFiles(): Promise<number | null>;
  stop(): Promise<void>;
}

export interface LocalIndexDeps {
  readonly location: IndexLocation;
  readonly catalog: Pick<CatalogStore, 'appliedIndex' | 'readablePath'>;
  readonly readPack: ReadPack;
  readonly isKept: () => boolean;
  readonly onFailure: (error: unknown) => void;
}

/** With more changes than this, comparing all rows is cheaper than listing them. */
const changedMax = 50_000;
const packRetryMs: Ms = 2000;

const isSearched = (row: RowName, hasFiles: boolean): boolean =>
  resultKeyIn(row) === null
    ? /^(knowledge_graph|embeddings) /.test(row) || row.includes(` ${prefixOf('layer')}`)
    : hasFiles || row.includes(` ${prefixOf('pack')}`);

export function createLocalIndex({ catalog, ...deps }: LocalIndexDeps): LocalIndex {
  const child = createChildService<IndexFunctions>({
    name: 'the search index',
    file: workerFile('index-process', import.meta.url),
    input: deps.location,
    idleMs: 600_000,
    // A rebuild is one call.
    callMsMax: 6 * 3_600_000,
  });
  const queries: LocalQueries = {
    files: (query, meaning) => child.call('files', query, meaning),
    text: (query) => child.call('text', query),
    vectors: (query) => child.call('vectors', query),
    neighbors: (query) => child.call('neighbors', query),
    path: (query) => child.call('path', query),
    totals: () => child.call('totals'),
  };
  const packs = createPackFeed({
    read: deps.readPack,
    unread: (after) => child.call('unread', after),
    unpack: (key, bytes) => child.call('unpack', key, bytes),
  });
  let fromIndex = catalog.appliedIndex();
  let changed: Set<RowName> | null = new Set();
  let hasChanges = false;
  let reached: { readonly index: LogIndex; readonly atMs: Ms } | null = null;
  let catchingUp: Promise<void> | null = null;

  async function sendChanges(): Promise<void> {
    const toIndex = catalog.appliedIndex();
    const atMs = performance.now();
    const changes = { fromIndex, toIndex, rows: changed && [...changed] };
    fromIndex = toIndex;
    changed = new Set();
    hasChanges = false;
    if (!child.isRunning()) reached = null;
    try {
      await child.call('catchUp', { ...changes, catalogPath: await catalog.readablePath() });
      await packs.feed();
      reached = { index: toIndex, atMs };
    } catch (thrown) {
      changed = null;
      reached = null;
      throw thrown;
    } finally {
      catchingUp = null;
    }
  }

  const hasReached = (index: LogIndex): boolean =>
    reached !== null && reached.index >= index && child.isRunning();

  async function reach(index: LogIndex): Promise<void> {
    // A catch-up that is under way may have begun before `index`.
    for (let round = 0; round < 2 && !hasReached(index); round++) {
      catchingUp ??= sendChanges();
      await catchingUp;
    }
  }

  const onFailure = (error: unknown): unknown =>
    asAgentError(error).code === 'stopped' || deps.onFailure(error);
  const following = createReconcileLoop({
    name: 'update-local-index',
    periodMs: 60_000,
    gatherMs: 250,
    apartMs: 500,
    run: async () => {
      if (hasChanges && deps.isKept()) await reach(catalog.appliedIndex());
      return 0;
    },
    onFailure,
  });
  following.start();

  const retrying = createReconcileLoop({
    name: 'retry-index-packs',
    periodMs: packRetryMs,
    gatherMs: packRetryMs,
    apartMs: packRetryMs,
    run: async () => {
      if (!(await packs.retry())) return 0;
      // A catch-up that is under way may have passed the pack.
      await catchingUp?.catch(() => undefined);
      catchingUp ??= sendChanges();
      await catchingUp;
      return 0;
    },
    onFailure,
  });
  retrying.start();

  function onRowsChanged(all: readonly RowName[] | null): void {
    const rows = all?.filter((row) => isSearched(row, deps.location.hasFiles)) ?? null;
    if (rows?.length === 0) return;
    if (rows === null || (changed?.size ?? 0) + rows.length > changedMax) changed = null;
    for (const row of rows ?? []) changed?.add(row);
    hasChanges ||= rows !== null;
    following.trigger();
  }

  /** A query must wait for the start of the process anyway, so that time counts only by half. */
  async function reachWithin(waitMs: Ms, index: LogIndex): Promise<void> {
    const startMs = performance.now();
    const reaching = reach(index);
    await Promise.race([reaching, child.call('started')]);
    const leftMs = Math.max(0, waitMs - (performance.now() - startMs) / 2);
    await within(leftMs, 'the search index', reaching);
  }

  async function ask<T>(
    waitMs: Ms,
    query: (queries: LocalQueries) => Promise<T>,
  ): Promise<EngineAnswer<T>> {
    const wanted = catalog.appliedIndex();
    let whyBehind: string | null = null;
    if (!hasReached(wanted))
      await reachWithin(waitMs, wanted).catch((thrown: unknown) => {
        const { code, message } = asAgentError(thrown);
        if (code === 'disk-full') whyBehind = message;
        else if (code !== 'timeout') throw thrown;
      });
    const ageMs = reached === null ? null : performance.now() - reached.atMs;
    const state = { appliedIndex: reached?.index ?? 0, behindMs: hasReached(wanted) ? 0 : ageMs };
    return { ...state, missing: whyBehind ?? packs.missing(), value: await query(queries) };
  }

  return {
    name: "this node's search index",
    onRowsChanged,
    countFiles: async () => {
      if (!deps.location.hasFiles || !child.isRunning()) return null;
      await reach(catalog.appliedIndex());
      return packs.missing() === null ? child.call('countFiles') : null;
    },
    ask: ({ waitMs }, query) =>
      ask(waitMs, query).catch((thrown: unknown) => {
        // The process died, or found its file damaged. Another catch-up rebuilds what is lost.
        if (asAgentError(thrown).code !== 'unavailable') throw thrown;
        reached = null;
        return ask(waitMs, query);
      }),
    stop: async () => void (await Promise.all([following.stop(), retrying.stop(), child.stop()])),
  };
}
