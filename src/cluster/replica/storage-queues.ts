/**
 * The persist queue and the apply queue. Each takes what accumulated while it was busy as one
 * batch: one fsync, one transaction. They run concurrently, except that installing a snapshot waits
 * for the running apply, because it replaces the database. The snapshot reaches the catalog before
 * the log drops the entries that it covers. After a failed write nothing more is written, because
 * the kernel may have discarded the dirty pages.
 */

import type { LogIndex, Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { atMost } from '#base/system/deadline.ts';
import { createReconcileLoop, type ReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { looksLikeEdit } from '#base/wire/files/edit-command.ts';
import type { AppliedResult } from '../catalog/api.ts';
import type { PersistJob, SnapshotMeta } from '../consensus/api.ts';
import type { CatalogStore, LogStore } from '../log/api.ts';

/** Entries in one transaction of the catalog; keeps one apply below its 50 ms. */
const applyEntriesMax = 1024;
/** If nobody here waits for entries, applies begin this far apart, or once this many are there. */
const gatherMs = 50;
const gatherEntriesMax = 256;
/** The same for edits while nobody here reads. No other node waits for their apply. */
const unreadGatherMs = 250;
/** An entry of this size is a batch itself, such as of adds whose clients wait for their copies. */
const batchBytesMin = 2048;
/** Jobs in one fsync. */
const persistJobsMax = 1024;
/**
 * Bytes per batch (one larger item goes alone), so that progress is steady and no store is overrun.
 */
const groupBytesMax = 4 * 1024 * 1024;
/** The same for one transaction. A batch of 1,000 pins is a little larger, and goes alone. */
const applyBytesMax = 128 * 1024;

/** `changed`: the entries did more than write to the shared index. */
type AppliedListener = (
  index: LogIndex,
  results: readonly AppliedResult[],
  changed: boolean,
) => void;

export interface StorageQueues {
  persist(job: PersistJob): void;
  /** `soon`: somebody waits for these entries or for earlier ones. */
  apply(entries: readonly Entry[], soon: boolean): void;
  /** Tells of a local read. Resolves once the edits that have waited for a reader are applied. */
  beforeRead(): Promise<void> | null;
  /** Applies entries without gathering them until `work` ends, since that may depend on them. */
  hurriedFor<T>(work: Promise<T>): Promise<T>;
  /**
   * Makes the applied state durable and returns its index; null once the store has failed. Only a
   * lack of space may be retried: after a failed sync, the next one succeeds although bytes were
   * lost.
   */
  checkpoint(): Promise<LogIndex | null>;
  compact(meta: SnapshotMeta): void;
  /** Fails the store if the log was removed or replaced below it. */
  checkFolder(): Promise<void>;
  onPersisted(listener: (id: number, lastIndex: LogIndex | null) => void): void;
  onApplied(listener: AppliedListener): void;
  onFailed(listener: (detail: string, error: AgentError) => void): void;
  /** Resolves when both queues are empty or have failed. */
  idle(): Promise<void>;
  failure(): string | null;
}

export interface StorageDeps {
  readonly log: LogStore;
  readonly catalog: CatalogStore;
  /** Called when a snapshot is to be installed: its file is needed from now on. */
  readonly onInstalling: (ref: string) => void;
  /** Called after a snapshot was installed, e.g. to delete the file it came in. */
  readonly onInstalled: (ref: string) => void;
  readonly onCompacted: (index: LogIndex) => void;
}

const bytesOfEntry = (entry: Entry): number => entry.data.length;
/** The copies of an edit are stored before its entry, so no client waits for a follower. */
const isBatch = ({ data }: Entry): boolean => data.length >= batchBytesMin && !looksLikeEdit(data);
const bytesOfJob = ({ append }: PersistJob): number =>
  append.reduce((sum, entry) => sum + bytesOfEntry(entry), 0);

/** How many of the first `count` items fit into one batch. */
function groupOf<T>(
  items: readonly T[],
  count: number,
  bytesOf: (item: T) => number,
  bytesMax = groupBytesMax,
): number {
  let bytes = 0;
  const end = items.slice(0, count).findIndex((item, i) => {
    bytes += bytesOf(item);
    return i > 0 && bytes > bytesMax;
  });
  return end < 0 ? count : end;
}

export function createStorageQueues(deps: StorageDeps): StorageQueues {
  const { log, catalog } = deps;
  let jobs: PersistJob[] = [];
  let entries: Entry[] = [];
  let persisting: Promise<void> | null = null;
  let applying: Promise<void> | null = null;
  let compacting: Promise<void> | null = null;
  let gathering: NodeJS.Timeout | null = null;
  let appliedMs: Ms = -Infinity;
  let soon = true;
  let hurried = 0;
  /** Whether a read has come since the last apply began. */
  let isRead = false;
  let gatherEndMs: Ms = 0;
  let failed: string | null = null;
  let persisted = (_id: number, _lastIndex: LogIndex | null): void => undefined;
  let applied: AppliedListener = () => undefined;
  let onFailed = (_detail: string, _error: AgentError): void => undefined;

  const fail = (what: string, thrown: unknown): void => {
    if (failed !== null) return;
    const error = asAgentError(thrown);
    failed = `${what}: ${error.message}`;
    jobs = [];
    entries = [];
    // If the timer fired with nothing to apply, `applying` would stay set for ever.
    if (gathering !== null) clearTimeout(gathering);
    gathering = null;
    onFailed(failed, error);
  };
  catalog.onFailed((error) => fail('the catalog could not be written', error));

  /** The jobs of the next fsync: up to, and never beyond, one that installs a snapshot. */
  function nextJobs(): PersistJob[] {
    const install = jobs.findIndex((job) => job.installSnapshot !== null);
    const count = install === 0 ? 1 : install > 0 ? install : jobs.length;
    return jobs.splice(0, groupOf(jobs, Math.min(count, persistJobsMax), bytesOfJob));
  }

  /** A job with a snapshot is alone in its batch (see `nextJobs`). */
  async function writeBatch(batch: readonly PersistJob[]): Promise<void> {
    const install = batch[0]?.installSnapshot ?? null;
    if (install !== null) {
      await appliedAll();
      const index = await catalog.install(install.ref);
      if (index !== install.meta.index)
        throw new AgentError(
          'damaged',
          `snapshot ${install.ref} is of ${index}, not of ${install.meta.index}`,
        );
    }
    await log.persist(batch);
    if (install !== null) deps.onInstalled(install.ref);
  }

  async function runPersist(): Promise<void> {
    while (jobs.length > 0 && failed === null) {
      const batch = nextJobs();
      try {
        await writeBatch(batch);
        for (const job of batch) persisted(job.id, job.append.at(-1)?.index ?? null);
        startApply();
      } catch (error) {
        fail('the log could not be written', error);
      }
    }
    // Cleared in the same tick as the last check of the queue, so a later job starts a new run.
    persisting = null;
  }

  /** The next entries that are durable in the own log; the catalog never gets ahead of it. */
  function nextEntries(): Entry[] {
    const durable = log.lastIndex();
    const beyond = entries.findIndex((entry) => entry.index > durable);
    const count = Math.min(applyEntriesMax, beyond < 0 ? entries.length : beyond);
    return entries.splice(0, groupOf(entries, count, bytesOfEntry, applyBytesMax));
  }

  /** How much longer the waiting entries may wait for others. */
  function gatherLeftMs(): Ms {
    if (soon || hurried > 0 || entries.length >= gatherEntriesMax) return 0;
    if (entries.some(isBatch)) return 0;
    const isUnread = !isRead && entries.every(({ data }) => looksLikeEdit(data));
    return appliedMs + (isUnread ? unreadGatherMs : gatherMs) - performance.now();
  }

  /** Starts only if there is work. A run that never awaits would end before `applying` is set. */
  function startApply(): void {
    const next = entries[0];
    if (applying !== null || next === undefined || next.index > log.lastIndex()) return;
    const leftMs = gatherLeftMs();
    if (leftMs > 0) gatherFor(leftMs);
    else applyGathered();
  }

  function gatherFor(leftMs: Ms): void {
    const endMs = performance.now() + leftMs;
    if (gathering !== null && gatherEndMs <= endMs + 1) return;
    if (gathering !== null) clearTimeout(gathering);
    gatherEndMs = endMs;
    gathering = setTimeout(applyGathered, leftMs);
  }

  function beforeRead(): Promise<void> | null {
    if (isRead) return null;
    isRead = true;
    if (gathering === null) return null;
    startApply();
    // A backlog that arrives meanwhile must not hold the reader.
    return applying && atMost(gatherMs, applying);
  }

  function applyGathered(): void {
    if (gathering !== null) clearTimeout(gathering);
    gathering = null;
    applying ??= runApply();
  }

  async function runApply(): Promise<void> {
    let batch = nextEntries();
    while (batch.length > 0 && failed === null) {
      try {
        const before = catalog.changedIndex();
        appliedMs = performance.now();
        isRead = false;
        const results = await catalog.apply(batch);
        applied(batch.at(-1)?.index ?? 0, results, catalog.changedIndex() !== before);
      } catch (error) {
        fail('the catalog could not be written', error);
      }
      batch = gatherLeftMs() > 0 ? [] : nextEntries();
    }
    applying = null;
    startApply();
  }

  /** Resolves when nothing is left to apply. */
  async function appliedAll(): Promise<void> {
    soon = true;
    startApply();
    await applying;
  }

  return {
    persist: (job) => {
      if (failed !== null) return;
      if (job.installSnapshot !== null) deps.onInstalling(job.installSnapshot.ref);
      jobs.push(job);
      persisting ??= runPersist();
    },
    apply: (more, isSoon) => {
      if (failed !== null) return;
      soon = isSoon;
      for (const entry of more) entries.push(entry);
      startApply();
    },
    beforeRead,
    hurriedFor: (work) => {
      hurried += 1;
      startApply();
      return work.finally(() => {
        hurried -= 1;
      });
    },
    checkpoint: async () => {
      if (failed !== null) return null;
      try {
        return await catalog.checkpoint();
      } catch (error) {
        if (['disk-full', 'overloaded', 'stopped'].includes(asAgentError(error).code)) throw error;
        fail('the catalog could not be synced', error);
        return null;
      }
    },
    compact: (meta) => {
      if (failed !== null || compacting !== null) return;
      compacting = log
        .compact(meta)
        .then(() => deps.onCompacted(meta.index))
        .catch((error: unknown) => fail('the log could not be compacted', error))
        .finally(() => {
          compacting = null;
        });
    },
    checkFolder: async () => {
      const path = failed === null ? await log.lost() : null;
      if (path === null) return;
      const text = `${path} was removed or replaced while the agent runs`;
      fail('the data folder is lost', new AgentError('damaged', text));
    },
    onPersisted: (listener) => {
      // A write that was in progress when the store failed may be lost with the folder.
      persisted = (id, lastIndex) => {
        if (failed === null) listener(id, lastIndex);
      };
    },
    onApplied: (listener) => {
      applied = listener;
    },
    onFailed: (listener) => {
      onFailed = listener;
    },
    idle: async () => {
      while (persisting !== null || applying !== null || compacting !== null || gathering !== null)
        await Promise.all([persisting, appliedAll(), compacting]);
    },
    failure: () => failed,
  };
}

const checkMs: Ms = 1000;

/**
 * Checks every second that the log is still at the path where it was opened. If the folder is
 * removed or replaced under a running agent, its open files still accept writes and syncs, but
 * their contents are lost when the process exits.
 */
export function createFolderWatch(deps: {
  readonly storage: Pick<StorageQueues, 'checkFolder'>;
  readonly onFailure: (text: string, error: unknown) => void;
}): ReconcileLoop {
  return createReconcileLoop({
    name: 'check-log-folder',
    periodMs: checkMs,
    run: async () => void (await deps.storage.checkFolder()),
    onFailure: (error) => deps.onFailure('the log folder could not be checked', error),
  });
}
