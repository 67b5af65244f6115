/**
 * The main thread's handle on the catalog database, with one writer thread and a pool of readers.
 * The redundant file `current` names the database in use. A snapshot is restored into a new
 * database and takes effect with one durable write of `current`. The old database stays until the
 * log has recorded the installation too, so after a crash either the old or the new catalog matches
 * the log.
 */

import { existsSync, rmSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { assert } from '#base/assert.ts';
import type { LogIndex, Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { transferOf } from '#base/system/call-protocol.ts';
import { createMutex } from '#base/system/mutex.ts';
import { isTokenRow } from '../catalog/index/index-changes.ts';
import { inlineIfSmall, inlineQueries, isLookup } from '../catalog/inline-queries.ts';
import type { CatalogStore, IndexedResult, LogStore } from './api.ts';
import { createCatalogCommits } from './catalog-commits.ts';
import { packRun, unpackResults } from './catalog-protocol.ts';
import { createCatalogReaders } from './catalog-readers.ts';
import { type CatalogThread, startCatalogThread } from './catalog-thread.ts';
import { createDisk, diskError } from './disk.ts';
import { createRedundantFile, openRedundantFile, type RedundantFile } from './redundant-file.ts';
import { unsyncedMark } from './synced-files.ts';
import { createWriterQueries } from './writer-queries.ts';

export interface CatalogStoreOptions {
  readonly dir: string;
  /**
   * The opened log of this node. Nothing beyond its durable end is applied, since a crash must
   * never leave the catalog ahead of the log; a catalog that doesn't fit it is refused.
   */
  readonly log: Pick<LogStore, 'startIndex' | 'lastIndex'>;
}

const readersMax = 2;
/** A reader ends after this long without work. */
const readerIdleMs: Ms = 30_000;
/** Maximum number of queued calls that change the catalog. */
const queuedMax = 64;
/** A catalog up to this size is read whole when it is opened; a larger one by `verify`. */
const smallBytesMax = 16 * 1024 * 1024;
const currentName = 'current';

const currentSchema = z.object({
  number: z.int().min(1),
  /** The catalog before an installation that the log may not have taken yet. */
  previous: z.object({ number: z.int().min(1), installedIndex: z.int().min(0) }).nullable(),
});
type Current = z.infer<typeof currentSchema>;

const fileName = (number: number): string => `catalog-${number}.sqlite`;

/** Removes the databases that `current` doesn't name. */
async function removeOthers(dir: string, current: Current): Promise<void> {
  const kept = [current.number, current.previous?.number];
  for (const name of await createDisk().list(dir)) {
    const match = /^catalog-(\d+)\.sqlite(-wal|-shm|-unsynced)?$/.exec(name);
    if (match && !kept.includes(Number(match[1]))) rmSync(join(dir, name), { force: true });
  }
}

/** Removes snapshots that an earlier process left behind. */
async function removeSnapshots(dir: string): Promise<void> {
  for (const name of await createDisk().list(dir))
    if (/\.snapshot(\.tmp)?$/.test(name)) rmSync(join(dir, name), { force: true });
}

/**
 * Resolves a pending installation. It is final once the log starts at or after it, rolled back if
 * the log was opened without it (`atStart`), and still pending while the log's write is in
 * progress.
 */
function settled(current: Current, startIndex: LogIndex, atStart: boolean): Current {
  const { previous } = current;
  if (previous === null) return current;
  if (startIndex >= previous.installedIndex) return { ...current, previous: null };
  return atStart ? { number: previous.number, previous: null } : current;
}

/** Which database is the catalog; 1 in a new folder. */
async function openCurrent(dir: string): Promise<RedundantFile<Current>> {
  const disk = createDisk();
  await disk.makeDir(dir);
  const location = { disk, dir, name: currentName };
  const parse = (value: unknown) => currentSchema.parse(value);
  const found = await openRedundantFile(location, parse);
  if (found !== null) return found.file;
  const databases = (await disk.list(dir)).filter((name) => name.endsWith('.sqlite'));
  if (databases.length > 0)
    throw new AgentError(
      'damaged',
      `${join(dir, currentName)}.a and .b are missing beside ${databases.join(', ')}`,
    );
  await createRedundantFile(location, { number: 1, previous: null });
  await disk.syncDir(dir);
  const made = await openRedundantFile(location, parse);
  if (made === null) throw new AgentError('internal', `${dir}: the new catalog has no file`);
  return made.file;
}

/** Runs calls one after the other; at most `queuedMax` may wait. */
function createBoundedMutex() {
  const exclusive = createMutex();
  let waiting = 0;
  return async <T>(work: () => Promise<T>): Promise<T> => {
    if (waiting >= queuedMax)
      throw new AgentError('overloaded', `${waiting} calls wait for the catalog's writer`);
    waiting += 1;
    return exclusive(work).finally(() => {
      waiting -= 1;
    });
  };
}

/** Refuses a catalog whose applied index lies outside its log. */
function checkAgainstLog(
  path: string,
  applied: LogIndex,
  log: Pick<LogStore, 'startIndex' | 'lastIndex'>,
): void {
  const [first, last] = [log.startIndex(), log.lastIndex()];
  if (applied >= first && applied <= last) return;
  throw new AgentError(
    'damaged',
    `${path} has applied entry ${applied}, but the log ` +
      (applied > last ? `ends at entry ${last}` : `starts after entry ${first}`),
  );
}

async function startWriter(path: string): Promise<{ writer: CatalogThread; applied: LogIndex }> {
  const writer = startCatalogThread({ role: 'writer' });
  try {
    return { writer, applied: await writer.call('open', path) };
  } catch (thrown) {
    await writer.end();
    const { code, message } = asAgentError(thrown);
    throw new AgentError(code, `${path}: ${message}`, { cause: thrown });
  }
}

/** Lets the writer finish its calls and close its database, then terminates it. */
async function closeWriter(writer: CatalogThread): Promise<void> {
  try {
    if (writer.failure() === null) await writer.call('close');
  } finally {
    await writer.end();
  }
}

/**
 * Copies the whole database into a new file. After a failed sync, pages may exist only in memory
 * and yet count as clean, so no later sync would write them to disk.
 */
async function writeAnew(dir: string, current: RedundantFile<Current>, writer: CatalogThread) {
  const number = current.value().number + 1;
  const path = join(dir, fileName(number));
  const copy = await writer.call('snapshot', dir, { alone: true });
  await writer.call('restore', copy.path, path);
  await current.write({ number, previous: null });
  await writer.call('open', path);
  await removeOthers(dir, current.value());
  await removeSnapshots(dir);
}

/** Opens the catalog of this node, or makes an empty one. */
export async function openCatalogStore(options: CatalogStoreOptions): Promise<CatalogStore> {
  try {
    const current = await openCurrent(options.dir);
    try {
      return await openNamed(options, current);
    } catch (thrown) {
      await current.close();
      throw thrown;
    }
  } catch (thrown) {
    throw diskError(thrown, `the catalog in ${options.dir} can't be opened`);
  }
}

async function openNamed(
  { dir, log }: CatalogStoreOptions,
  current: RedundantFile<Current>,
): Promise<CatalogStore> {
  /** Commits or rolls back an installation, and removes the databases that are no longer named. */
  const settle = async (atStart: boolean) => {
    const next = settled(current.value(), log.startIndex(), atStart);
    // Nothing to remove, and a folder that cannot be listed right now must not fail the store.
    if (next === current.value() && !atStart) return;
    if (next !== current.value()) await current.write(next);
    await removeOthers(dir, next);
  };
  await settle(true);
  await removeSnapshots(dir);
  const path = () => join(dir, fileName(current.value().number));
  const { writer, applied: found } = await startWriter(path());
  let applied = found;
  let changed: LogIndex = 0;
  let control: LogIndex = 0;
  let nonEdit: LogIndex = 0;
  let tokens = applied;
  let isSmall = false;
  let unmeasuredBytes = 0;
  const measure = async () => {
    unmeasuredBytes = 0;
    isSmall = (await stat(path())).size <= smallBytesMax;
  };
  try {
    checkAgainstLog(path(), applied, log);
    await measure();
    if (isSmall) await writer.call('verify');
    if (existsSync(unsyncedMark(path()))) await writeAnew(dir, current, writer);
  } catch (thrown) {
    await writer.end();
    throw thrown;
  }
  const readers = createCatalogReaders({
    path: path(),
    readersMax,
    idleMs: readerIdleMs,
  });
  const exclusive = createBoundedMutex();
  const inline = createWriterQueries(writer, readers.any);
  let onRowsChanged: Parameters<CatalogStore['onRowsChanged']>[0] = () => undefined;
  let onFailed: Parameters<CatalogStore['onFailed']>[0] = () => undefined;
  const commits = createCatalogCommits(
    () => writer.call('commit'),
    (error) => onFailed(error),
  );
  const onReader: typeof readers.run = async (work, how) => {
    await commits.committed();
    return readers.run(work, how);
  };

  const apply: CatalogStore['apply'] = (entries) =>
    exclusive(async () => {
      const last = entries.at(-1)?.index;
      if (last === undefined) return [];
      const durable = log.lastIndex();
      assert(last <= durable, `entry ${last} is applied while the log is durable to ${durable}`);
      const { block, previousIndex } = packRun(entries);
      const transfer = transferOf(block);
      const stays = commits.mayStayOpen();
      const answer = await writer.callWith({ transfer }, 'apply', block, previousIndex, stays);
      commits.onApplied(answer.isOpen);
      applied = last;
      unmeasuredBytes += entries.reduce((sum, { data }) => sum + data.length, 0);
      // An entry takes a few times its own size in the database.
      if (unmeasuredBytes > smallBytesMax / 4) isSmall = false;
      changed = answer.changedIndex;
      control = answer.controlIndex;
      nonEdit = answer.nonEditIndex;
      if (answer.changedRows.some(isTokenRow)) tokens = last;
      onRowsChanged(answer.changedRows.filter((row) => !isTokenRow(row)));
      return unpackResults(answer.results, previousIndex + 1);
    });

  const install: CatalogStore['install'] = (snapshot) =>
    exclusive(async () => {
      await settle(false);
      const { number, previous } = current.value();
      // Databases are never overwritten: one above every number in use.
      const next = Math.max(number, previous?.number ?? 0) + 1;
      const index = await writer.call('restore', snapshot, join(dir, fileName(next)));
      const before = previous?.number ?? number;
      await current.write({ number: next, previous: { number: before, installedIndex: index } });
      const appliedIndex = await writer.call('open', path());
      assert(appliedIndex === index, `${path()} holds ${appliedIndex} after installing ${index}`);
      applied = index;
      control = index;
      nonEdit = index;
      tokens = index;
      onRowsChanged(null);
      readers.moveTo(path());
      await measure();
      await removeOthers(dir, current.value());
      return index;
    });

  return {
    appliedIndex: () => applied,
    changedIndex: () => changed,
    controlIndex: () => control,
    nonEditIndex: () => nonEdit,
    tokensIndex: () => tokens,
    readablePath: () => commits.committed().then(path),
    onFailed: (listener) => {
      onFailed = listener;
    },
    onRowsChanged: (listener) => {
      onRowsChanged = listener;
    },
    apply,
    query: async (name, args) => {
      const request = { name, args };
      const how = { isLookup: isLookup(name, args) };
      const isInline = inlineQueries.has(name) || (isSmall && inlineIfSmall.has(name));
      const answer =
        (isInline ? await inline.ask(request) : null) ??
        (await onReader((reader) => reader.call('query', request), how));
      return answer as IndexedResult<typeof name>;
    },
    revive: (how) => exclusive(() => writer.call('revive', how)),
    digest: () => exclusive(() => writer.call('digest')),
    checkpoint: () =>
      exclusive(async () => {
        const index = await writer.call('checkpoint');
        await settle(false);
        await measure();
        return index;
      }),
    verify: () => onReader((reader) => reader.call('verify')),
    snapshot: (how = {}) => onReader((reader) => reader.call('snapshot', dir, how)),
    install,
    close: async () => {
      try {
        await readers.close();
        await exclusive(() => {
          commits.stop();
          return closeWriter(writer);
        });
      } finally {
        await current.close();
      }
    },
  };
}
