/**
 * The agent's side of the index in OpenSearch. The leader has its OpenSearch process write the
 * changes and record how far it has come. Every node compares that record with its own catalog, to
 * know how fresh an answer is and which pins are pending.
 */

import { LRUCache } from 'lru-cache';
import type { CidText, LogIndex, Ms, Term } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { createChildService } from '#base/system/child-service.ts';
import { pause, withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { plural } from '#base/words.ts';
import { workerFile } from '#base/worker-file.ts';
import type { RowName } from '#cluster/catalog/index/index-changes.ts';
import type { CatalogStore } from '#cluster/log/api.ts';
import type { IndexTotals, Problem } from '../api.ts';
import type { FileEngine } from '../file-engine.ts';
import type { ReadPack } from '../packs/pack-store.ts';
import { cidIn, resultKeyIn } from '../plan/rows.ts';
import { refusedMax } from './bulk.ts';
import { createOpenSearchClient, openSearchMsMax } from './client.ts';
import type { EngineFunctions } from './engine.ts';
import { createIndexApi, type IndexSettings, indexNameOf } from './index-api.ts';
import { type RelayFunctions, supplyingPacks } from './pack-relay.ts';
import type { AppliedChanges } from './sync.ts';

export interface RemoteIndex extends FileEngine {
  /** See `CatalogStore.onRowsChanged`. */
  onRowsChanged(rows: readonly RowName[] | null): void;
  /** Why this node's last round could not read or write, or null. */
  problem(): string | null;
  /** On the leader: files of which OpenSearch has refused a document. Each audit tries again. */
  refused(): Problem[];
  /** About how many of the `indexed` pins have results that OpenSearch lacks. */
  pending(indexed: number): number;
  collections(): Promise<IndexTotals['collections']>;
  stop(): Promise<void>;
}

export interface RemoteIndexDeps {
  readonly settings: IndexSettings;
  readonly catalog: Pick<CatalogStore, 'appliedIndex' | 'changedIndex' | 'readablePath'>;
  /** null unless this node leads and may act. */
  readonly actingTerm: () => Term | null;
  readonly readPack: ReadPack;
  readonly searches: () => boolean;
  readonly onFailure: (error: unknown) => void;
}

const progressMsMax: Ms = 5000;
const pollMs: Ms = 50;
/** An idle leader notices within this time that the index is gone. */
const checkEveryMs: Ms = 5000;
/** By then, the last requests of the former leader have ended. */
const firstAuditMs: Ms = openSearchMsMax;
const auditEveryMs: Ms = 3_600_000;
const retryEveryMs: Ms = 5000;
const retriedMax = 8;

interface Backlog {
  /** These rows have changed up to this index; null if it is not known which. */
  note(rows: readonly RowName[] | null, index: LogIndex): void;
  /** OpenSearch has everything up to this index. */
  trim(progress: LogIndex): void;
  /** No result has changed above it. */
  lastIndex(): LogIndex;
  size(): number;
  changes(toIndex: LogIndex): AppliedChanges;
}

/** With more pins than this, the leader finds them in the catalog. */
const pinsMax = 50_000;

/** Tracks which pins have results that this node has applied and OpenSearch may lack. */
export function createBacklog(startIndex: LogIndex): Backlog {
  const changed = new Map<CidText, LogIndex>();
  let fromIndex = startIndex;
  let lastIndex = startIndex;
  return {
    note: (rows, index) => {
      const keys = rows?.flatMap((row) => resultKeyIn(row) ?? []);
      if (keys?.length === 0) return;
      lastIndex = index;
      for (const key of keys ?? []) changed.set(cidIn(key), index);
      if (keys !== undefined && changed.size <= pinsMax) return;
      changed.clear();
      fromIndex = index;
    },
    trim: (progress) => {
      if (progress <= fromIndex) return;
      for (const [cid, index] of changed) if (index <= progress) changed.delete(cid);
      fromIndex = progress;
    },
    lastIndex: () => lastIndex,
    size: () => changed.size,
    changes: (toIndex) => ({ fromIndex, toIndex, cids: [...changed.keys()] }),
  };
}

export function createRemoteIndex({ catalog, settings, ...deps }: RemoteIndexDeps): RemoteIndex {
  const child = createChildService<EngineFunctions & RelayFunctions>({
    name: 'the OpenSearch process',
    file: workerFile('opensearch-process', import.meta.url),
    input: settings,
    idleMs: 600_000,
    // A rebuild is one call.
    callMsMax: 7 * 24 * 3_600_000,
  });
  const client = createOpenSearchClient(settings);
  const stopping = new AbortController();
  const backlog = createBacklog(catalog.appliedIndex());
  /** null before the first answer. It is 0 while the index is missing or being built. */
  let progress: LogIndex | null = null;
  let checkedMs: Ms = 0;
  /** When OpenSearch last had all that was applied here. */
  let currentMs: Ms | null = null;
  let problem: string | null = null;
  let writing: AbortController | null = null;
  let auditing: { term: Term; dueMs: Ms; after: CidText | null } | null = null;
  /** On the leader: the pins with a pack that it could not read, and why. */
  const unread = new Map<CidText, string>();
  let retryDueMs: Ms = 0;
  /** The next audit names a document again if it is still refused. */
  const refused = new LRUCache<string, Problem>({ max: refusedMax, ttl: 1.5 * auditEveryMs });

  const wantedIndex = (): LogIndex => Math.max(backlog.lastIndex(), catalog.changedIndex());

  async function readProgress(signal: AbortSignal): Promise<LogIndex | null> {
    const read = await createIndexApi(client, settings, signal).progress(progressMsMax);
    progress = read ?? 0;
    checkedMs = performance.now();
    if (progress >= wantedIndex()) currentMs = checkedMs;
    backlog.trim(progress);
    return read;
  }

  /** Supplies the packs that a call needs, and notes the pins that must be compared again. */
  async function withPacks<T>(
    call: Promise<{ value: T; unread: [CidText, string][]; refused: readonly Problem[] }>,
    retried: readonly CidText[] = [],
  ): Promise<T> {
    const ended = await supplyingPacks(child, deps.readPack, call);
    for (const cid of retried) unread.delete(cid);
    for (const [cid, cause] of ended.unread) unread.set(cid, cause);
    for (const one of ended.refused) refused.set(`${one.cid}/${one.path}`, one);
    if (retried.length > 0) retryDueMs = performance.now() + retryEveryMs;
    return ended.value;
  }

  function missing(): string | null {
    const [cause] = unread.values();
    if (cause === undefined) return null;
    return `results of ${plural(unread.size, 'pin')} may be missing, since ${cause}`;
  }

  /** An audit reads one page in each round, so that new content does not wait for it. */
  async function write(term: Term, signal: AbortSignal): Promise<void> {
    if (auditing?.term !== term)
      auditing = { term, dueMs: performance.now() + firstAuditMs, after: null };
    if (performance.now() - checkedMs > checkEveryMs || problem !== null)
      await readProgress(signal);
    if ((progress ?? 0) < catalog.appliedIndex()) {
      const changes = backlog.changes(catalog.appliedIndex());
      const path = await catalog.readablePath();
      await withPacks(child.callWith({ signal }, 'sync', path, changes));
      await readProgress(signal);
    }
    const version = catalog.appliedIndex();
    if (unread.size > 0 && performance.now() >= retryDueMs) {
      const cids = [...unread.keys()].slice(0, retriedMax);
      const path = await catalog.readablePath();
      await withPacks(child.callWith({ signal }, 'compare', path, cids, version), cids);
    }
    if (performance.now() < auditing.dueMs) return;
    auditing.after = await withPacks(
      child.callWith({ signal }, 'audit', await catalog.readablePath(), auditing.after, version),
    );
    if (auditing.after === null) auditing.dueMs = performance.now() + auditEveryMs;
    else following.trigger();
  }

  async function round(): Promise<void> {
    const term = deps.actingTerm();
    if (term === null) unread.clear();
    writing = term === null ? null : new AbortController();
    if (term !== null && writing !== null) await write(term, writing.signal);
    else if (deps.searches() && (problem !== null || (progress ?? -1) < wantedIndex()))
      await readProgress(stopping.signal);
    problem = null;
  }

  const following = createReconcileLoop({
    name: 'update-opensearch',
    periodMs: 1000,
    gatherMs: 50,
    apartMs: 250,
    run: () => round().then(() => 0),
    onFailure: (error) => {
      if (stopping.signal.aborted || writing?.signal.aborted) return;
      if (problem === null) deps.onFailure(error);
      problem = errorText(error);
    },
  });
  following.start();

  return {
    name: 'the index in OpenSearch',
    ask: async ({ waitMs, signal }, query) => {
      const appliedIndex = catalog.appliedIndex();
      const wanted = wantedIndex();
      const endMs = performance.now() + waitMs;
      let reached = await readProgress(signal);
      while ((reached ?? -1) < wanted && performance.now() + pollMs < endMs) {
        await pause(pollMs, signal);
        reached = await readProgress(signal);
      }
      if (reached === null)
        throw client.failure(`the leader has not created the index ${indexNameOf(settings)} yet`);
      const ageMs = currentMs === null ? null : Math.max(1, performance.now() - currentMs);
      const path = await catalog.readablePath();
      const value = await query({
        files: (...asked) => child.callWith({ signal }, 'files', path, ...asked),
        text: (asked) => child.callWith({ signal }, 'text', path, asked),
        vectors: (asked) => child.callWith({ signal }, 'vectors', path, asked),
      });
      return reached >= wanted
        ? { value, appliedIndex, behindMs: 0, missing: missing() }
        : { value, appliedIndex: reached, behindMs: ageMs, missing: missing() };
    },
    onRowsChanged: (rows) => {
      backlog.note(rows, catalog.appliedIndex());
      if (deps.actingTerm() === null) writing?.abort();
      if (problem === null && (progress ?? 0) < wantedIndex()) following.trigger();
    },
    problem: () => problem,
    refused: () => [...refused.values()],
    pending: (indexed) => (!deps.searches() ? 0 : progress === 0 ? indexed : backlog.size()),
    collections: () =>
      withDeadline(progressMsMax, 'OpenSearch', async (signal) =>
        child.callWith({ signal }, 'collections', await catalog.readablePath()),
      ),
    stop: async () => {
      stopping.abort();
      writing?.abort();
      await Promise.all([following.stop(), child.stop(), client.close()]);
    },
  };
}
