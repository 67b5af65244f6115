/**
 * The entry point of the catalog's threads. The writer owns the only connection that changes the
 * catalog. Each reader has a read-only connection, and every query sees one state and returns its
 * applied index. A thread handles one request at a time, in order. The event loop that carries
 * heartbeats never blocks on this work.
 */
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { workerData } from 'node:worker_threads';
import { present } from '#base/assert.ts';
import type { LogIndex } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { serveThread } from '#base/system/call-server.ts';
import { limitOldGeneration } from '#base/system/old-generation.ts';
import { isSqliteMisfit, openDatabase, sqliteCode } from '#base/system/sqlite.ts';
import { unpackEntries } from '#base/wire/cluster/entry-block.ts';
import { type CheckedCatalog, openCatalog } from '../catalog/catalog.ts';
import { type QueryName, type QueryRequest, queries } from '../catalog/queries.ts';
import { statement } from '../catalog/query.ts';
import type { IndexedResult } from './api.ts';
import {
  type Applied,
  type CatalogFunctions,
  catalogErrorOf,
  packResults,
  type WorkerInput,
} from './catalog-protocol.ts';
import { createCheckpointPace } from './checkpoint-pace.ts';
import { readSnapshot, writeSnapshot } from './snapshot-file.ts';
import { openSyncedFiles, type SyncedFiles, unsyncedMark } from './synced-files.ts';

interface Connection {
  readonly db: DatabaseSync;
  readonly catalog: CheckedCatalog;
  /** Null for a reader, which has nothing to sync. */
  readonly files: SyncedFiles | null;
  readonly onCommitted?: ReturnType<typeof createCheckpointPace>;
}

const busyTimeoutMs = 5000;

function openWriter(path: string): Connection {
  const db = openDatabase(path, {
    timeout: busyTimeoutMs,
    enableForeignKeyConstraints: false,
  });
  db.exec('PRAGMA journal_mode = WAL');
  db.exec('PRAGMA synchronous = NORMAL');
  db.exec('PRAGMA cache_size = -8000');
  db.exec('PRAGMA journal_size_limit = 67108864');
  // Keep the undo journal of a batch in memory: a full /tmp must not fail the store.
  db.exec('PRAGMA temp_store = MEMORY');
  const catalog = openCatalog(db);
  return { db, catalog, files: openSyncedFiles(path), onCommitted: createCheckpointPace(db, path) };
}

function close({ db, files }: Connection): void {
  db.close();
  files?.close();
}

function openReader(path: string): Connection {
  const db = openDatabase(path, { readOnly: true, timeout: busyTimeoutMs });
  db.exec('PRAGMA cache_size = -4000');
  return { db, catalog: openCatalog(db), files: null };
}

/** Runs `work` in a read transaction, so that all its queries see the same state. */
function reading<T>(db: DatabaseSync, work: () => T): T {
  statement(db, 'BEGIN').run();
  try {
    return work();
  } finally {
    if (db.isTransaction) statement(db, 'COMMIT').run();
  }
}

/**
 * Makes all committed transactions durable. SQLite syncs only what it checkpoints, and a reader can
 * block part of that, so this syncs both files itself. It does so even if the checkpoint failed,
 * since the failure may have been one of SQLite's own syncs.
 */
function checkpoint({ db, catalog, files }: Connection): number {
  const index = catalog.appliedIndex();
  try {
    db.exec('PRAGMA wal_checkpoint(PASSIVE)');
  } finally {
    files?.sync();
  }
  return index;
}

/** SQLite keeps no checksums, so the digest over all rows detects corruption. */
function findDamage({ db, catalog }: Connection): string | null {
  const found = db.prepare('PRAGMA integrity_check(1)').get()?.integrity_check ?? 'no answer';
  if (found !== 'ok') return `${found}`.replaceAll('\n', ' ');
  const kept = catalog.digest();
  const counted = catalog.recomputedDigest();
  return kept === counted ? null : `the rows have digest ${counted}, not ${kept}`;
}

function verify(open: Connection, path: string): void {
  let damage: string | null;
  try {
    damage = reading(open.db, () => findDamage(open));
  } catch (thrown) {
    // A row that can't be decoded throws any kind of error.
    if (sqliteCode(thrown) !== 0 && !isSqliteMisfit(thrown)) throw thrown;
    damage = errorText(thrown);
  }
  if (damage !== null) throw new AgentError('damaged', `${path}: ${damage}`);
}

function removeDatabase(path: string): void {
  for (const name of [path, `${path}-wal`, `${path}-shm`, unsyncedMark(path)])
    rmSync(name, { force: true });
}

/** A new database file with the snapshot's state, durable before anything points at it. */
function restore(snapshot: string, path: string): number {
  removeDatabase(path);
  const fresh = openWriter(path);
  try {
    // With the WAL the restore would need twice the space, on a disk that may be nearly full.
    fresh.db.exec('PRAGMA journal_mode = MEMORY');
    readSnapshot(snapshot, (index, chunks) => {
      fresh.catalog.restore(chunks);
      const applied = fresh.catalog.appliedIndex();
      if (applied !== index)
        throw new AgentError('damaged', `snapshot ${snapshot} says ${index} and holds ${applied}`);
    });
    fresh.db.exec('PRAGMA journal_mode = WAL');
    fresh.db.exec('PRAGMA wal_checkpoint(TRUNCATE)');
    const applied = checkpoint(fresh);
    close(fresh);
    return applied;
  } catch (thrown) {
    if (fresh.db.isOpen) close(fresh);
    removeDatabase(path);
    throw thrown;
  }
}

/** Runs statements that fit every intact catalog, so that their failure means damage. */
function orDamaged<T>(work: () => T): T {
  try {
    return work();
  } catch (cause) {
    if (!isSqliteMisfit(cause)) throw cause;
    throw new AgentError('damaged', errorText(cause), { cause });
  }
}

const { role } = workerData as WorkerInput;
let openPath = '';
let connection: Connection | null = null;
/** The error that rolled back entries whose results had left. All later calls fail with it. */
let loss: { readonly thrown: unknown } | null = null;

/** Runs `work` in the open transaction, or in a new one. */
function writing<T>(work: (open: Connection) => T): T {
  if (loss !== null) throw loss.thrown;
  const open = present(connection, 'an open catalog');
  const hasAnswered = open.db.isTransaction;
  const begunMs = performance.now();
  try {
    const result = work(open);
    if (!open.db.isTransaction) open.onCommitted?.(performance.now() - begunMs);
    return result;
  } catch (thrown) {
    if (hasAnswered) loss = { thrown };
    throw thrown;
  }
}

/** The connection, with all applied entries committed. */
function opened(): Connection {
  const open = present(connection, 'an open catalog');
  if (loss !== null || open.db.isTransaction) writing(({ catalog }) => catalog.commit());
  return open;
}

function apply(block: Uint8Array, previousIndex: LogIndex, mayStayOpen: boolean): Applied {
  return writing(({ db, catalog }) => {
    const results = catalog.applyUncommitted(unpackEntries(block, previousIndex));
    // Changes of members and keys are rare, and a restart reads them before it has a leader.
    if (!mayStayOpen || catalog.controlIndex() > previousIndex) catalog.commit();
    return {
      results: packResults(results),
      changedIndex: catalog.changedIndex(),
      controlIndex: catalog.controlIndex(),
      nonEditIndex: catalog.nonEditIndex(),
      changedRows: catalog.changedRows(),
      isOpen: db.isTransaction,
    };
  });
}

function query<Name extends QueryName>({ name, args }: QueryRequest<Name>): IndexedResult<Name> {
  const { db, catalog } = opened();
  const run = queries[name];
  if (run === undefined) throw new AgentError('bad-request', `no catalog query '${name}'`);
  return reading(db, () => {
    const appliedIndex = catalog.appliedIndex();
    return { value: run(db, args), appliedIndex };
  });
}

const functions: CatalogFunctions = {
  open: (path) => {
    if (connection !== null) close(opened());
    connection = null;
    openPath = path;
    connection = orDamaged(() => (role === 'writer' ? openWriter(path) : openReader(path)));
    return orDamaged(connection.catalog.appliedIndex);
  },
  apply,
  commit: () => void opened(),
  revive: (how) => opened().catalog.revive(how),
  digest: () => opened().catalog.digest(),
  checkpoint: () => checkpoint(opened()),
  verify: () => verify(opened(), openPath),
  restore,
  query,
  snapshot: (dir, { alone = false, withPins = false }) => {
    const { db, catalog } = opened();
    return reading(db, () => {
      const index = catalog.appliedIndex();
      const target = join(dir, `${index}-${randomUUID()}.snapshot`);
      const pins = withPins ? statement(db, 'SELECT cid FROM pins ORDER BY cid').all() : [];
      const stats = writeSnapshot(
        target,
        index,
        catalog.dump(),
        alone ? () => Infinity : undefined,
      );
      return { ...stats, pins: pins.map(({ cid }) => String(cid)) };
    });
  },
  close: () => {
    if (role === 'writer' && loss === null) checkpoint(opened());
    close(present(connection, 'an open catalog'));
  },
};

limitOldGeneration();
serveThread(functions, catalogErrorOf);
