/**
 * The content thread's SQLite database. It records the durable blocks, their links, the pins,
 * and the holds of work in progress.
 *
 * Invariant: a block's bytes are synced before its record in `blocks` is committed, and the record
 * is deleted before the bytes. Bytes without a record get one again (orphan-blocks.ts).
 *
 * The file is a cache. A damaged one is deleted, and every later call fails. The next start makes a
 * new one from the blocks, and the node pins its allocations again.
 */
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { AgentError, errorText } from '#base/error.ts';
import {
  isSqliteDamage,
  isSqliteMisfit,
  openDatabase,
  sqliteCode,
  transactionsOf,
} from '#base/system/sqlite.ts';
import { findDefect, isSmallDatabase } from '#base/system/sqlite-defect.ts';
import { migrateBlockLists } from './block-lists-migration.ts';
import { contradictions, hasOwnColumns, schema } from './content-schema.ts';
import { createDatabaseCheck, type DatabaseCheck } from './database-check.ts';
import { storeError } from './store-error.ts';
import { isWorkLeaseSql } from './stored-states.ts';

/** The rows of an intact file break no constraint. */
const constraintCode = 19;
/** Another program that opens the file locks it for a moment. */
const busyMsMax = 1000;

export type Statement = Pick<StatementSync, 'run' | 'get' | 'all'>;

export interface ContentDb {
  readonly path: string;
  /** The errors of these calls name the file. */
  readonly sql: { prepare(text: string): Statement; exec(text: string): void };
  readonly check: Omit<DatabaseCheck, 'close'>;
  /** Describes the damage for which the file was made anew at this start, or is null. */
  readonly replaced: string | null;
  /** Describes the damage that was found since, or returns null. */
  damage(): string | null;
  /** Deletes the file because of this defect, and returns the error of every later call. */
  discard(defect: string): AgentError;
  /** Runs `work` in one transaction that is fsynced when this returns. */
  durably<T>(work: () => T): T;
  /** Runs `work` in one transaction that a power loss may undo as a whole. */
  together<T>(work: () => T): T;
  /**
   * Like `durably`, but the calls of one turn of the event loop share a transaction and an fsync.
   * That fsync blocks, so that no reader sees a state that a power loss could undo.
   */
  soon<T>(work: () => T): Promise<T>;
  /** Calls the listener whenever a transaction has failed. */
  onRollback(listener: () => void): void;
  close(): void;
}

const damageText = (path: string, defect: string): string =>
  `${path} was damaged (${defect}), and is rebuilt from the blocks`;

/** Returns the open file, or its defect. A large file is not read whole. */
function connect(path: string): DatabaseSync | string {
  let file: DatabaseSync | null = null;
  let defect: string | null = null;
  try {
    file = openDatabase(path, { timeout: busyMsMax });
    file.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA cache_size = -8000;');
    // Many small statements need a temporary table, and would each prepare a file for it.
    file.exec('PRAGMA temp_store = MEMORY');
    // A checkpoint blocks for two syncs, so it waits for 16 MB of log.
    file.exec('PRAGMA wal_autocheckpoint = 4000');
    file.exec(schema);
    if (hasOwnColumns(file)) migrateBlockLists(file);
    else defect = 'its tables have other columns';
    if (isSmallDatabase(path)) defect ??= findDefect({ path, contradictions });
    // Holds of work ended with the previous process. Holds of pins persist.
    if (defect === null) file.exec(`DELETE FROM holds WHERE ${isWorkLeaseSql}`);
  } catch (thrown) {
    defect = errorText(thrown);
    if (!isSqliteMisfit(thrown) && (sqliteCode(thrown) & 0xff) !== constraintCode) {
      file?.close();
      throw storeError(thrown, path);
    }
  }
  if (file !== null && defect === null) return file;
  file?.close();
  return `${defect}`;
}

/** The log goes last. Without it, an older state of the file would count as current. */
function deleteDatabase(path: string): void {
  for (const name of [path, `${path}-wal`, `${path}-shm`]) rmSync(name, { force: true });
}

function openOrReplace(path: string): { file: DatabaseSync; replaced: string | null } {
  if (!statSync(path, { throwIfNoEntry: false })?.size) deleteDatabase(path);
  const first = connect(path);
  if (typeof first !== 'string') return { file: first, replaced: null };
  deleteDatabase(path);
  const second = connect(path);
  if (typeof second !== 'string') return { file: second, replaced: damageText(path, first) };
  throw new AgentError('damaged', `${path} is damaged as soon as it is written: ${second}`);
}

export function openContentDb(dir: string): ContentDb {
  const path = join(dir, 'content.sqlite');
  const { file, replaced } = openOrReplace(path);
  let damage: string | null = null;
  /** Why the file can no longer be used. */
  let failure: AgentError | null = null;

  function discard(defect: string): AgentError {
    if (failure !== null) return failure;
    damage = damageText(path, defect);
    failure = new AgentError('unavailable', damage);
    rmSync(path, { force: true });
    return failure;
  }

  function guarded<T>(work: () => T): T {
    if (failure !== null) throw failure;
    try {
      return work();
    } catch (thrown) {
      throw isSqliteDamage(thrown) ? discard(errorText(thrown)) : storeError(thrown, path);
    }
  }

  const sql: ContentDb['sql'] = {
    exec: (text) => guarded(() => file.exec(text)),
    prepare: (text) => {
      const statement = guarded(() => file.prepare(text));
      return {
        run: (...values: unknown[]) => guarded(() => statement.run(...(values as []))),
        get: (...values: unknown[]) => guarded(() => statement.get(...(values as []))),
        all: (...values: unknown[]) => guarded(() => statement.all(...(values as []))),
      };
    },
  };
  const inTransaction = transactionsOf(file);
  const rollbackListeners: (() => void)[] = [];
  const check = createDatabaseCheck({ path, contradictions }, discard);
  if (!isSmallDatabase(path)) check.doubt();

  function together<T>(work: () => T): T {
    try {
      return guarded(() => inTransaction(work));
    } catch (thrown) {
      for (const listener of rollbackListeners) listener();
      throw thrown;
    }
  }

  function durably<T>(work: () => T): T {
    sql.exec('PRAGMA synchronous = FULL');
    try {
      return together(work);
    } finally {
      sql.exec('PRAGMA synchronous = NORMAL');
    }
  }

  type Waiting = { work(): unknown; resolve(result: unknown): void; reject(reason: unknown): void };
  const waiting: Waiting[] = [];

  function commit(group: readonly Waiting[]): void {
    try {
      const results = durably(() => group.map(({ work }) => work()));
      for (const [at, { resolve }] of group.entries()) resolve(results[at]);
    } catch (thrown) {
      // One caller's failure must not fail the others, so each is tried alone.
      if (group.length === 1) group[0]?.reject(thrown);
      else for (const one of group) commit([one]);
    }
  }

  const soon = <T>(work: () => T): Promise<T> =>
    new Promise<T>((resolve, reject) => {
      if (waiting.push({ work, resolve, reject }) === 1)
        setImmediate(() => commit(waiting.splice(0)));
    });

  function close(): void {
    failure ??= new AgentError('stopped', 'content is stopping');
    check.close();
    file.close();
  }

  return {
    path,
    sql,
    check,
    replaced,
    damage: () => damage,
    discard,
    durably,
    together,
    soon,
    onRollback: (listener) => void rollbackListeners.push(listener),
    close,
  };
}
