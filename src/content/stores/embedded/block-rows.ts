/**
 * Stores small blocks as rows of one SQLite file, which is created with the first of them. The
 * writes of one turn of the event loop share a transaction. A commit only reaches the write-ahead
 * log, and `sync` then fdatasyncs that log in the thread pool. Only a checkpoint, after each 4 MiB
 * of log or a removal, syncs on the calling thread.
 *
 * A file that SQLite or a check finds damaged is set aside at once, and every later call fails with
 * EIO. The next start copies its readable rows (row-salvage.ts). A removal waits for a check,
 * because in a damaged file it could free the pages of other rows.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  renameSync,
  statSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { errorText } from '#base/error.ts';
import { syncPathSync } from '#base/system/durable-file.ts';
import { isSqliteMisfit, openDatabase, sqliteCode, transactionsOf } from '#base/system/sqlite.ts';
import { findDefect, isSmallDatabase } from '#base/system/sqlite-defect.ts';
import type { BlockKey } from '../../ipld/cid-text.ts';
import { createDatabaseCheck, type DatabaseCheck } from '../database-check.ts';
import { storeError } from '../store-error.ts';
import { blockFoldersOf, fdatasync } from './block-files.ts';
import { watchPaths } from './path-watch.ts';

/** Blocks up to this size are rows. Every byte of a row is written twice, and read blocking. */
export const rowBytesMax = 16 * 1024;
export const rowPageBytes = 4096;
export const rowFileName = 'blocks.sqlite';
export const damagedPrefix = 'rows.damaged-';
const logBytesKept = 8 * 1024 * 1024;
const pageLimit = 1000;
const busyMsMax = 5000;

/** With `auto_vacuum`, the file shrinks at the checkpoint after a removal. */
const creation = `
PRAGMA page_size = ${rowPageBytes};
PRAGMA auto_vacuum = FULL;
CREATE TABLE blocks (id INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE, data BLOB NOT NULL) STRICT;
`;

/** SQLITE_TOOBIG and SQLITE_CONSTRAINT. Only damage causes them here. */
const impossibleCodes = [18, 19];

export type Row = readonly [key: BlockKey, data: Uint8Array];

export interface BlockRows {
  /** Resolves once the row is committed. It is durable only after `sync`. */
  write(key: BlockKey, data: Uint8Array): Promise<void>;
  /** The same for many rows, at once. */
  writeNow(rows: readonly Row[]): void;
  read(key: BlockKey): Uint8Array | null;
  /** The same for many keys, in their order. A damaged index may give the bytes of another row. */
  readMany(keys: readonly BlockKey[]): (Uint8Array | null)[];
  sizeOf(key: BlockKey): number | null;
  remove(key: BlockKey): Promise<void>;
  /** Makes all committed rows durable. Calls must not overlap. */
  sync(): Promise<void>;
  /** The same on the calling thread. */
  syncNow(): void;
  keys(): AsyncIterable<BlockKey>;
  readonly check: Omit<DatabaseCheck, 'close'>;
  /** Reads the whole file on the calling thread, and sets it aside if it has a defect. */
  checkNow(): void;
  /** Describes what is wrong if the file was damaged, deleted or replaced since it was opened. */
  findDamage(): string | null;
  close(): void;
}

export const rowFileOf = (dir: string): string =>
  join(blockFoldersOf(dir).blocks, 'rows', rowFileName);

const sizeOfFile = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;

const systemError = (code: string, message: string, cause?: unknown): Error =>
  Object.assign(new Error(message, { cause }), { code });

function connect(path: string) {
  const folder = dirname(path);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const sql = openDatabase(path, { timeout: busyMsMax });
  try {
    if (sql.prepare('SELECT 1 FROM sqlite_schema').get() === undefined) sql.exec(creation);
    sql.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
      PRAGMA journal_size_limit = ${logBytesKept}`);
    const queries = {
      together: transactionsOf(sql),
      // An empty array may be bound as NULL.
      insert: sql.prepare(
        `INSERT INTO blocks (key, data) VALUES (?, ifnull(?, x''))
         ON CONFLICT (key) DO UPDATE SET data = excluded.data`,
      ),
      remove: sql.prepare('DELETE FROM blocks WHERE key = ?'),
      // A damaged index may lead to another row, so the key is read from the row itself.
      read: sql.prepare(
        `SELECT row.key, row.data FROM blocks AS entry
         LEFT JOIN blocks AS row NOT INDEXED ON row.id = entry.id WHERE entry.key = ?`,
      ),
      readMany: sql.prepare(
        `SELECT (SELECT data FROM blocks WHERE blocks.key = wanted.value) AS data
         FROM json_each(?) AS wanted`,
      ),
      size: sql.prepare('SELECT length(data) AS bytes FROM blocks WHERE key = ?'),
      page: sql.prepare(`SELECT key FROM blocks WHERE key > ? ORDER BY key LIMIT ${pageLimit}`),
      pageCount: sql.prepare('PRAGMA page_count'),
    };
    queries.size.get(''); // opens the log
    // A damaged header can make the file read-only, which SQLite's check does not report.
    sql.exec('DELETE FROM blocks WHERE FALSE');
    // A killed process may have left commits, or these names, unsynced.
    const blocks = dirname(folder);
    for (const one of [`${path}-wal`, folder, blocks, dirname(blocks)]) syncPathSync(one);
    return {
      sql,
      ...queries,
      findFileReplaced: watchPaths([], [path]).findReplaced,
      findLogReplaced: watchPaths([], [`${path}-wal`]).findReplaced,
      // SQLite ignores a failed sync in an automatic checkpoint, and Linux reports that failure
      // only to descriptors that were open then. The log has no locks that closing would drop.
      logFd: openSync(`${path}-wal`, 'r+'),
    };
  } catch (thrown) {
    sql.close();
    throw thrown;
  }
}

type Connection = ReturnType<typeof connect>;

/** The size of the file after the next checkpoint. */
const pageBytesOf = (open: Connection): number =>
  Number(open.pageCount.get()?.page_count) * rowPageBytes;

/** Calls `run` once per turn of the event loop, with the items that arrived in that turn. */
function perTurn<T>(run: (items: T[]) => void): (item: T) => Promise<void> {
  let items: T[] = [];
  let done: Promise<void> | null = null;
  return (item) => {
    items.push(item);
    done ??= nextTurn().then(() => {
      const batch = items;
      items = [];
      done = null;
      run(batch);
    });
    return done;
  };
}

export function openBlockRows(dir: string): BlockRows {
  const path = rowFileOf(dir);
  const log = `${path}-wal`;
  let connection: Connection | null = null;
  /** Why the rows can no longer be used. */
  let failure: string | null = null;
  let hasUnsynced = false;
  let hasSyncFailed = false;
  /** Resolves when no sync uses the log's descriptor. */
  let syncEnded: Promise<unknown> = Promise.resolve();
  /** No checkpoint of this process can have made the file shorter than this. */
  let leastFileBytes = 0;

  function close(why: string): void {
    failure ??= why;
    if (connection === null) return;
    const { sql, logFd } = connection;
    connection = null;
    void syncEnded.then(() => closeSync(logFd));
    sql.close();
  }

  /** The folder moves first, so that closing does not copy the log into the damaged file. */
  function setAside(why: string): void {
    const folder = dirname(path);
    try {
      if (existsSync(folder))
        renameSync(folder, join(dirname(folder), `${damagedPrefix}${crypto.randomUUID()}`));
    } finally {
      close(`${path} is damaged: ${why}`);
    }
  }

  /** Sets the file aside, unless it is closed, and returns the error that a block file gives. */
  function damaged(why: string, cause?: unknown): Error {
    if (failure === null) setAside(why);
    return systemError('EIO', `${failure}`, cause);
  }

  /** Runs `work`. Its errors name the file. */
  function withFile<T>(work: (open: Connection) => T): T {
    if (failure !== null) throw systemError('EIO', failure);
    try {
      connection ??= connect(path);
      return work(connection);
    } catch (thrown) {
      if (sqliteCode(thrown) === 0) throw thrown;
      const isDamage =
        isSqliteMisfit(thrown) || impossibleCodes.includes(sqliteCode(thrown) & 0xff);
      throw isDamage ? damaged(errorText(thrown), thrown) : storeError(thrown, path);
    }
  }

  /** Like `withFile`, but does not create the file. */
  const ifPresent = <T>(work: (open: Connection) => T): T | undefined =>
    connection === null && failure === null ? undefined : withFile(work);

  const fileCheck = createDatabaseCheck({ path }, damaged);
  const check: BlockRows['check'] = {
    passed: async () => ifPresent(fileCheck.passed),
    doubt: () => {
      if (connection !== null) fileCheck.doubt();
    },
  };

  function checkNow(): void {
    const defect = ifPresent(() => findDefect({ path })) ?? null;
    if (defect !== null) throw damaged(defect);
  }

  function read(key: BlockKey): Uint8Array | null {
    const row = ifPresent((open) => open.read.get(key));
    if (row === undefined) return null;
    if (row.key === key && row.data instanceof Uint8Array) return row.data;
    throw damaged('its index leads to the wrong row');
  }

  function readMany(keys: readonly BlockKey[]): (Uint8Array | null)[] {
    const rows = ifPresent((open) => open.readMany.all(JSON.stringify(keys))) ?? [];
    return rows.map(({ data }) => (data instanceof Uint8Array ? data : null));
  }

  function commit(work: (open: Connection) => void): void {
    withFile((open) => {
      open.together(() => work(open));
      leastFileBytes = Math.min(leastFileBytes, pageBytesOf(open));
    });
  }

  function writeNow(rows: readonly Row[]): void {
    commit(({ insert }) => {
      for (const [key, data] of rows) insert.run(key, data);
    });
    hasUnsynced = true;
  }

  function removeNow(keys: readonly BlockKey[]): void {
    commit(({ remove }) => {
      for (const key of keys) remove.run(key);
    });
    withFile(({ sql }) => sql.exec('PRAGMA wal_checkpoint(PASSIVE)'));
  }

  /** Copies the whole log into the file, and syncs that. */
  function syncNow(): void {
    const result = ifPresent(({ sql }) => sql.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get());
    if (result?.busy) throw systemError('EBUSY', `another program is using ${path}`);
    hasUnsynced = false;
    hasSyncFailed = false;
  }

  async function sync(): Promise<void> {
    if (!hasUnsynced) return;
    const open = withFile((current) => current);
    const replaced = open.findFileReplaced() ?? open.findLogReplaced();
    if (replaced !== null) throw systemError('EIO', replaced);
    // After a failed sync the log may have a gap on the disk, which hides all later commits.
    if (hasSyncFailed) return syncNow();
    hasUnsynced = false;
    const synced = fdatasync(open.logFd);
    syncEnded = Promise.allSettled([synced]);
    try {
      await synced;
    } catch (thrown) {
      hasUnsynced = true;
      hasSyncFailed = true;
      throw thrown;
    }
  }

  function findTruncated(open: Connection): string | null {
    // Later reads must come from the file, in case it was overwritten.
    open.sql.exec('PRAGMA shrink_memory');
    const fileBytes = sizeOfFile(path);
    const pageBytes = pageBytesOf(open);
    const logBytes = fstatSync(open.logFd).size;
    const isCut = fileBytes < leastFileBytes || fileBytes + logBytes < pageBytes;
    leastFileBytes = Math.min(fileBytes, pageBytes);
    return isCut ? `${path} was truncated` : null;
  }

  /** The newest rows of a deleted log can be read only as long as it is open. */
  function rescueDeletedLog(): void {
    const why = connection?.findLogReplaced() ?? null;
    if (why === null) return;
    syncNow();
    close(why);
  }

  function findDamage(): string | null {
    try {
      const why = ifPresent((open) => open.findFileReplaced() ?? findTruncated(open)) ?? null;
      if (why === null) rescueDeletedLog();
      else setAside(why);
    } catch (thrown) {
      if (failure === null) throw thrown;
    }
    return failure;
  }

  async function* keys(): AsyncGenerator<BlockKey> {
    for (let after: BlockKey | undefined = ''; after !== undefined; await nextTurn()) {
      const from: BlockKey = after;
      const page = ifPresent((open) => open.page.all(from).map(({ key }) => String(key))) ?? [];
      yield* page;
      after = page.at(-1);
      // A damaged index could lead in a circle.
      if (after !== undefined && after <= from) setAside('its keys are out of order');
    }
  }

  try {
    if (sizeOfFile(path) > 0) withFile(() => isSmallDatabase(path) && checkNow());
    // SQLite would delete the log of an empty file.
    else if (sizeOfFile(log) > 0) setAside('only its log is left');
  } catch (thrown) {
    if (failure === null) throw thrown;
  }
  // A file that was just set aside has not been used, so a new one can replace it at once.
  if (findDamage() !== null && existsSync(dirname(path))) throw systemError('EIO', `${failure}`);
  failure = null;
  leastFileBytes = 0;

  const write = perTurn(writeNow);
  const remove = perTurn(removeNow);
  return {
    write: (key, data) => write([key, data]),
    writeNow,
    read,
    readMany,
    sizeOf: (key) => ifPresent((open) => open.size.get(key)?.bytes as number | undefined) ?? null,
    remove: (key) => check.passed().then(() => remove(key)),
    sync,
    syncNow,
    keys,
    check,
    checkNow,
    findDamage,
    close: () => {
      fileCheck.close();
      close(`${path} is closed`);
    },
  };
}
