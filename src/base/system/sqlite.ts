/** Opens SQLite files, and tells what their errors mean. */
import { accessSync, constants } from 'node:fs';
import { DatabaseSync, type DatabaseSyncOptions, type StatementSync } from 'node:sqlite';
import { systemCode } from '../error.ts';

export type SqliteFault = 'full' | 'corrupt' | 'unreadable' | 'io' | 'locked' | 'no-access';

/** By result code (https://www.sqlite.org/rescode.html). An extended code overrides its primary. */
const faults: ReadonlyMap<number, SqliteFault> = new Map([
  [5, 'locked'], // BUSY
  [6, 'locked'], // LOCKED
  [8, 'no-access'], // READONLY
  [10, 'io'], // IOERR
  [11, 'corrupt'], // CORRUPT
  [13, 'full'], // FULL
  [14, 'no-access'], // CANTOPEN
  [15, 'locked'], // PROTOCOL
  [26, 'corrupt'], // NOTADB
  [266, 'unreadable'], // IOERR_READ
  [522, 'unreadable'], // IOERR_SHORT_READ
  [4874, 'full'], // IOERR_SHMSIZE
  [8458, 'unreadable'], // IOERR_CORRUPTFS
]);

/** The extended result code of an error of SQLite, or 0. */
export function sqliteCode(thrown: unknown): number {
  const code = (thrown as { errcode?: unknown } | null)?.errcode;
  return typeof code === 'number' ? code : 0;
}

/** Returns null if the error is not SQLite's, or does not concern the file. */
export function sqliteFault(thrown: unknown): SqliteFault | null {
  const code = sqliteCode(thrown);
  return faults.get(code) ?? faults.get(code & 0xff) ?? null;
}

/** Whether the file's content is wrong, or the disk cannot read it. */
export const isSqliteDamage = (thrown: unknown): boolean =>
  sqliteFault(thrown) === 'corrupt' || sqliteFault(thrown) === 'unreadable';

/**
 * The same for statements that fit every intact file. A damaged header or schema makes them fail
 * with SQLITE_ERROR or SQLITE_READONLY.
 */
export const isSqliteMisfit = (thrown: unknown): boolean =>
  isSqliteDamage(thrown) || [1, 8].includes(sqliteCode(thrown));

/** SQLite opens a file that it may not write as read-only, and its errors name no file. */
function ensureAccess(path: string, isReadOnly: boolean): void {
  const mode = isReadOnly ? constants.R_OK : constants.R_OK | constants.W_OK;
  for (const file of [path, `${path}-wal`, `${path}-shm`]) {
    try {
      accessSync(file, mode);
    } catch (thrown) {
      if (systemCode(thrown) !== 'ENOENT') throw thrown;
    }
  }
}

/**
 * SQLite's planner reads the value of a bare parameter after `LIMIT`, and after `=` in a join or on
 * a table with a partial index. It then compiles the statement again for every call, which takes
 * ten times as long as a lookup. A unary plus hides the value. Node can't set ENABLE_QPSG instead.
 */
const withHiddenValues = (sql: string): string => sql.replace(/(?<=\s(?:=|IS|LIMIT) )\?/g, '+?');

class Database extends DatabaseSync {
  override prepare(sql: string): StatementSync {
    return super.prepare(withHiddenValues(sql));
  }
}

/** On macOS, SQLite's syncs leave the data in the drive's cache unless `fullfsync` is set. */
export function openDatabase(path: string, options: DatabaseSyncOptions = {}): DatabaseSync {
  ensureAccess(path, options.readOnly === true);
  const db = new Database(path, options);
  try {
    db.exec('PRAGMA fullfsync = ON');
    return db;
  } catch (thrown) {
    db.close();
    throw thrown;
  }
}

/** Returns a function that runs its argument in one transaction. */
export function transactionsOf(sql: DatabaseSync): <T>(work: () => T) => T {
  const begin = sql.prepare('BEGIN IMMEDIATE');
  const end = sql.prepare('COMMIT');

  return (work) => {
    begin.run();
    try {
      const result = work();
      end.run();
      return result;
    } catch (thrown) {
      // On a full disk SQLite has already rolled back. A second ROLLBACK would hide the error.
      if (sql.isTransaction) sql.exec('ROLLBACK');
      throw thrown;
    }
  };
}
