/**
 * The content thread's SQLite database. It records the durable blocks, the ordered block list of
 * each pin, and the holds of work in progress.
 *
 * Invariant: a block's bytes are synced before its record in `blocks` is committed, and the record
 * is deleted before the bytes. Bytes without a record are a leftover and are never trusted, unless
 * the table is new or outdated (orphan-blocks.ts).
 */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';

const schema = `
CREATE TABLE IF NOT EXISTS blocks (
  id INTEGER PRIMARY KEY,
  key TEXT NOT NULL UNIQUE,
  bytes INTEGER NOT NULL
) STRICT;
CREATE TABLE IF NOT EXISTS pins (
  id INTEGER PRIMARY KEY,
  cid TEXT NOT NULL UNIQUE,
  state TEXT NOT NULL,
  since_ms REAL NOT NULL,
  attempts INTEGER NOT NULL DEFAULT 0,
  next_try_ms REAL NOT NULL DEFAULT 0,
  bytes_done INTEGER NOT NULL DEFAULT 0,
  bytes_total INTEGER,
  blocks INTEGER NOT NULL DEFAULT 0,
  last_error TEXT
) STRICT;
CREATE INDEX IF NOT EXISTS pins_due ON pins (state, next_try_ms);
CREATE TABLE IF NOT EXISTS pin_blocks (
  pin INTEGER NOT NULL,
  seq INTEGER NOT NULL,
  block INTEGER NOT NULL,
  PRIMARY KEY (pin, seq)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS pin_blocks_block ON pin_blocks (block);
CREATE TABLE IF NOT EXISTS holds (
  holder INTEGER NOT NULL,
  block INTEGER NOT NULL,
  PRIMARY KEY (holder, block)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS holds_block ON holds (block);
CREATE TABLE IF NOT EXISTS found (one INTEGER PRIMARY KEY, since_ms REAL NOT NULL) STRICT;
`;

export interface ContentDb {
  readonly sql: DatabaseSync;
  /** Runs `work` in one transaction that is fsynced when this returns. */
  durably<T>(work: () => T): T;
  /** Runs `work` in one transaction that a power loss may undo as a whole. */
  together<T>(work: () => T): T;
  /**
   * Like `durably`, but the calls of one turn of the event loop share a transaction and an fsync.
   * That fsync blocks, so that no reader sees a state that a power loss could undo.
   */
  soon(work: () => void): Promise<void>;
  close(): void;
}

/** Returns a function that runs its argument in one transaction. */
export function transactionsOf(sql: DatabaseSync): ContentDb['together'] {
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

export function openContentDb(dir: string): ContentDb {
  const sql = new DatabaseSync(join(dir, 'content.sqlite'));
  sql.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA cache_size = -2000;');
  sql.exec(schema);
  // Holds of adds (negative holders) ended with the previous process. Holds of pins persist.
  sql.exec('DELETE FROM holds WHERE holder < 0');

  const together = transactionsOf(sql);

  function durably<T>(work: () => T): T {
    sql.exec('PRAGMA synchronous = FULL');
    try {
      return together(work);
    } finally {
      sql.exec('PRAGMA synchronous = NORMAL');
    }
  }

  type Waiting = { work: () => void; resolve: () => void; reject: (reason: unknown) => void };
  const waiting: Waiting[] = [];

  function commit(group: readonly Waiting[]): void {
    try {
      durably(() => {
        for (const { work } of group) work();
      });
      for (const { resolve } of group) resolve();
    } catch (thrown) {
      // One caller's failure must not fail the others, so each is tried alone.
      if (group.length === 1) group[0]?.reject(thrown);
      else for (const one of group) commit([one]);
    }
  }

  const soon = (work: () => void): Promise<void> =>
    new Promise((resolve, reject) => {
      if (waiting.push({ work, resolve, reject }) === 1)
        setImmediate(() => commit(waiting.splice(0)));
    });

  return { sql, durably, together, soon, close: () => sql.close() };
}
