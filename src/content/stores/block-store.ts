/**
 * Stores this node's blocks and makes them durable in batches. `put` starts the write and returns
 * while a bounded number of bytes is in flight. `flush` resolves once all earlier puts are written,
 * synced and listed in the table. Only then may a pin become `pinned`. Each add or pin in progress
 * has a GC lease, a number under which its blocks are held against garbage collection until the
 * lease ends. The table `holds` stores that number in its column `holder`. A restart ends the
 * leases of adds anyway, so those with few holds keep them in memory until `settle`.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { AgentError, isDiskFull } from '#base/error.ts';
import type { Allocate } from '#base/system/lent-buffers.ts';
import type { BlockKey } from '../ipld/cid-text.ts';
import type { ContentDb } from './content-db.ts';
import { isLinked } from './content-schema.ts';
import { createDiskQuota, type DiskQuotaDeps, type DiskQuotaOptions } from './disk-quota.ts';
import type { BlockFiles } from './embedded/block-files.ts';
import type { Generation } from './generation.ts';
import type { NodeId } from './node-id.ts';
import {
  blockOf,
  gcLeaseKindOf,
  isLost,
  isStoredSql,
  lostBytes,
  neverLinkedTag,
} from './stored-states.ts';

const writingBytesMax = 8 * 1024 * 1024;
const freshBlocksMax = 1024;
const unwrittenHoldsMax = 256;

export interface BlockStore {
  has(key: BlockKey): boolean;
  /** Whether it is stored, lost, being written or being deleted. */
  isKnown(key: BlockKey): boolean;
  bytesOf(key: BlockKey): number | null;
  get(key: BlockKey, allocate?: Allocate): Promise<Uint8Array>;
  /** Says where the block is stored, as the subject of a sentence. */
  placeOf(key: BlockKey): string;
  /** Throws `disk-full` with numbers; a failed write fails the lease's flush as well. */
  put(gcLease: number, key: BlockKey, bytes: Uint8Array): Promise<void>;
  /** Protects a stored block from garbage collection. */
  hold(gcLease: number, key: BlockKey): void;
  /** Like `hold`, but in memory only. It is for nodes that a pin needs now. */
  holdNodes(gcLease: number, nodes: Iterable<{ readonly id: NodeId }>): void;
  /** The keys that the table does not list as stored, found in one query. */
  unlisted(keys: readonly BlockKey[]): BlockKey[];
  /** Indexes, with the next flush, a stored block that the table lacks. Returns false otherwise. */
  adopt(gcLease: number, key: BlockKey): boolean;
  flush(gcLease: number): Promise<void>;
  /** Like flush, but all holds are in the table afterwards, and a failed write is not thrown. */
  settle(gcLease: number): Promise<void>;
  /** Drops the lease's holds; the blocks stay until collected. */
  endGcLease(gcLease: number): void;
  /** Forgets a damaged or missing block, so that it is fetched again. */
  forget(key: BlockKey): Promise<void>;
  /** True until the block is flushed. */
  isWriting(key: BlockKey): boolean;
  /** True while the block is being written, is held in memory only, or is being deleted. */
  busy(key: BlockKey): boolean;
  /** Resolves when the files that a removal relies on have just passed their checks. */
  checked(): Promise<void>;
  /** A block was missing or wrong, which may come from damage in those files. */
  doubt(): void;
  /** Deletes records first, then bytes. The caller must ensure that nothing refers to them. */
  remove(keys: readonly BlockKey[]): Promise<void>;
  bytesFree(): number;
  totals(): { bytes: number; blocks: number };
  /** Throws `disk-full` if `bytes` more would exceed the quota. */
  ensureSpace(bytes: number): void;
}

interface Fresh {
  readonly bytes: number;
  written: boolean;
  data: Uint8Array | null;
}

export function createBlockStore(
  deps: {
    db: ContentDb;
    files: BlockFiles;
    generation: Pick<Generation, 'raise'>;
  } & Omit<DiskQuotaDeps, 'taken'>,
  options: DiskQuotaOptions,
): BlockStore {
  const { sql } = deps.db;
  const selectBlock = sql.prepare('SELECT id, bytes FROM blocks WHERE key = ?');
  const selectUnlisted = sql.prepare(
    `SELECT value FROM json_each(?) e
     WHERE NOT EXISTS (SELECT 1 FROM blocks b WHERE b.key = e.value AND ${isStoredSql})`,
  );
  const among = 'key IN (SELECT value FROM json_each(?))';
  const insertBlocks = sql.prepare(
    `INSERT INTO blocks (key, bytes) SELECT value ->> 0, value ->> 1 FROM json_each(?) WHERE TRUE
     ON CONFLICT (key) DO UPDATE SET bytes = excluded.bytes`,
  );
  const insertLoose = sql.prepare(
    `INSERT OR IGNORE INTO loose SELECT id, ${neverLinkedTag} FROM blocks b
     WHERE ${among} AND NOT ${isLinked('b.id')}`,
  );
  const deleteLoose = sql.prepare(
    `DELETE FROM loose WHERE block IN (SELECT id FROM blocks WHERE ${among})`,
  );
  const loseBlock = sql.prepare(`UPDATE blocks SET bytes = ${lostBytes} WHERE key = ?`);
  const deleteBlocks = sql.prepare(`DELETE FROM blocks WHERE ${among} RETURNING bytes`);
  const insertHold = sql.prepare(
    'INSERT OR IGNORE INTO holds (holder, block) SELECT ?, id FROM blocks WHERE key = ?',
  );
  const deleteHolds = sql.prepare('DELETE FROM holds WHERE holder = ?');
  const totalsRow = sql.prepare(
    `SELECT count(*) AS n, ifnull(sum(bytes), 0) AS s FROM blocks WHERE ${isStoredSql}`,
  );

  const fresh = new Map<BlockKey, Fresh>();
  const freshHolds = new Map<number, Set<BlockKey>>();
  /** The row numbers of the blocks that `holdNodes` holds. */
  const heldRows = new Map<number, Set<number>>();
  const heldCount = new Map<BlockKey, number>();
  const failures = new Map<number, unknown>();
  const deleting = new Map<BlockKey, Promise<void>>();
  const writes = new Set<Promise<void>>();
  /** A new block is asked for several times before it is put. */
  let lastUnlisted: BlockKey | null = null;
  let writingBytes = 0;
  let freshBytes = 0;
  let writeWaiters: (() => void)[] = [];
  let flushing: Promise<void> = Promise.resolve();
  let nextFlush: Promise<void> | null = null;
  let writesAllHolds = false;
  const first = totalsRow.get() as { n: number; s: number };
  const totals = { blocks: first.n, bytes: first.s };

  const taken = () => ({ bytes: totals.bytes + freshBytes, writingBytes });
  const quota = createDiskQuota({ ...deps, taken }, options);

  function bytesOf(key: BlockKey): number | null {
    const waiting = fresh.get(key);
    if (waiting !== undefined) return waiting.bytes;
    if (key === lastUnlisted) return null;
    const row = selectBlock.get(key) as { bytes: number } | undefined;
    if (row === undefined) lastUnlisted = key;
    return row === undefined || isLost(row) ? null : row.bytes;
  }

  async function get(key: BlockKey, allocate?: Allocate): Promise<Uint8Array> {
    const waiting = fresh.get(key);
    if (waiting?.data) return waiting.data;
    const bytes = bytesOf(key);
    if (bytes === null) throw new AgentError('not-found', `block ${key} is not here`);
    return deps.files.read(key, bytes, allocate);
  }

  function hold(gcLease: number, key: BlockKey): void {
    let keys = freshHolds.get(gcLease);
    if (keys === undefined) {
      keys = new Set();
      freshHolds.set(gcLease, keys);
    }
    if (keys.has(key)) return;
    keys.add(key);
    heldCount.set(key, (heldCount.get(key) ?? 0) + 1);
  }

  function holdNodes(gcLease: number, nodes: Iterable<{ readonly id: NodeId }>): void {
    const rows = heldRows.get(gcLease) ?? new Set();
    for (const { id } of nodes) rows.add(blockOf(id));
    if (rows.size > 0) heldRows.set(gcLease, rows);
  }

  function isRowHeld(key: BlockKey): boolean {
    const row = heldRows.size === 0 ? undefined : selectBlock.get(key);
    return row !== undefined && [...heldRows.values()].some((rows) => rows.has(Number(row.id)));
  }

  function uncountHold(key: BlockKey): void {
    const left = (heldCount.get(key) ?? 1) - 1;
    if (left === 0) heldCount.delete(key);
    else heldCount.set(key, left);
  }

  async function writeOne(gcLease: number, key: BlockKey, entry: Fresh): Promise<void> {
    const data = entry.data as Uint8Array;
    try {
      await deps.files.write(key, data);
      entry.written = true;
    } catch (thrown) {
      fresh.delete(key);
      freshBytes -= data.length;
      quota.askAgain();
      failures.set(gcLease, isDiskFull(thrown) ? quota.diskFull(data.length, thrown) : thrown);
    } finally {
      entry.data = null;
      writingBytes -= data.length;
      quota.wrote(data.length);
      const waiters = writeWaiters;
      writeWaiters = [];
      for (const wake of waiters) wake();
    }
  }

  /** Throws a failure only once, so the lease's next attempt can put the missing blocks again. */
  function throwFailure(gcLease: number): void {
    const failure = failures.get(gcLease);
    failures.delete(gcLease);
    if (failure !== undefined) throw failure;
  }

  async function put(gcLease: number, key: BlockKey, bytes: Uint8Array): Promise<void> {
    const deletion = deleting.get(key);
    // The write replaces what could not be removed, or fails with its own error.
    if (deletion !== undefined) await Promise.allSettled([deletion]);
    hold(gcLease, key);
    if (bytesOf(key) !== null) return;
    quota.ensure(bytes.length);
    const entry: Fresh = { bytes: bytes.length, written: false, data: bytes };
    fresh.set(key, entry);
    freshBytes += bytes.length;
    writingBytes += bytes.length;
    const write = writeOne(gcLease, key, entry).finally(() => writes.delete(write));
    writes.add(write);
    if (fresh.size >= freshBlocksMax) await flush(gcLease);
    while (writingBytes > writingBytesMax)
      await new Promise<void>((resolve) => writeWaiters.push(resolve));
    throwFailure(gcLease);
  }

  function adopt(gcLease: number, key: BlockKey): boolean {
    const bytes = bytesOf(key) === null && !deleting.has(key) ? deps.files.found(key) : null;
    if (bytes === null) return false;
    fresh.set(key, { bytes, written: true, data: null });
    freshBytes += bytes;
    hold(gcLease, key);
    return true;
  }

  async function flushNow(): Promise<void> {
    const keptMax = writesAllHolds ? 0 : unwrittenHoldsMax;
    writesAllHolds = false;
    await Promise.all(writes);
    const done = [...fresh].filter(([, entry]) => entry.written);
    const holds = [...freshHolds]
      .filter(([gcLease, keys]) => gcLeaseKindOf(gcLease) !== 'work' || keys.size > keptMax)
      .map(([gcLease, keys]) => [gcLease, [...keys]] as const);
    if (done.length > 0) {
      await deps.files.sync();
      deps.generation.raise();
    }
    // The commit that completes a pin syncs these records too. Until then a crash may lose them,
    // which leaves blocks without records.
    deps.db.together(() => {
      insertBlocks.run(JSON.stringify(done.map(([key, { bytes }]) => [key, bytes])));
      insertLoose.run(JSON.stringify(done.map(([key]) => key)));
      for (const [gcLease, keys] of holds) for (const key of keys) insertHold.run(gcLease, key);
    });
    lastUnlisted = null;
    for (const [key, entry] of done) {
      fresh.delete(key);
      freshBytes -= entry.bytes;
      totals.blocks += 1;
      totals.bytes += entry.bytes;
    }
    // A hold whose block is still being written stays in memory until the next flush.
    for (const [gcLease, keys] of holds) settleHolds(gcLease, keys);
  }

  function settleHolds(gcLease: number, keys: readonly BlockKey[]): void {
    const live = freshHolds.get(gcLease);
    if (live === undefined) return void deleteHolds.run(gcLease); // ended meanwhile
    for (const key of keys) if (!fresh.has(key) && live.delete(key)) uncountHold(key);
  }

  /** All callers that arrive during one flush share the next. */
  function flushSoon(): Promise<void> {
    if (nextFlush !== null) return nextFlush;
    nextFlush = flushing
      .then(() => nextTurn())
      .then(() => {
        nextFlush = null;
        return flushNow();
      });
    flushing = nextFlush.catch(() => undefined); // the callers of that flush get the error
    return nextFlush;
  }

  async function flush(gcLease: number): Promise<void> {
    await flushSoon();
    throwFailure(gcLease);
  }

  function endGcLease(gcLease: number): void {
    for (const key of freshHolds.get(gcLease) ?? []) uncountHold(key);
    freshHolds.delete(gcLease);
    heldRows.delete(gcLease);
    failures.delete(gcLease);
    deleteHolds.run(gcLease);
  }

  /** The record stays because links refer to it. It marks the block as lost. */
  async function forget(key: BlockKey): Promise<void> {
    const bytes = bytesOf(key);
    if (bytes === null || fresh.has(key)) return;
    deps.db.durably(() => loseBlock.run(key));
    totals.blocks -= 1;
    totals.bytes -= bytes;
    // The removal of a row waits for a check of its file, and a reader must not.
    removeFile(key).catch(() => undefined);
  }

  function removeFile(key: BlockKey): Promise<void> {
    const removal = deps.files.remove(key).finally(() => deleting.delete(key));
    deleting.set(key, removal);
    return removal;
  }

  async function remove(keys: readonly BlockKey[]): Promise<void> {
    const rows = deps.db.durably(() => {
      deleteLoose.run(JSON.stringify(keys));
      return deleteBlocks.all(JSON.stringify(keys)) as { bytes: number }[];
    });
    for (const { bytes } of rows.filter((row) => !isLost(row))) {
      totals.blocks -= 1;
      totals.bytes -= bytes;
    }
    await Promise.all(keys.map(removeFile));
    quota.askAgain();
  }

  return {
    has: (key) => bytesOf(key) !== null,
    isKnown: (key) => fresh.has(key) || deleting.has(key) || selectBlock.get(key) !== undefined,
    bytesOf,
    get,
    placeOf: (key) => deps.files.placeOf?.(key, bytesOf(key)) ?? `block ${key}`,
    put,
    hold,
    holdNodes,
    unlisted: (keys) => selectUnlisted.all(JSON.stringify(keys)).map(({ value }) => String(value)),
    adopt,
    flush,
    settle: () => {
      writesAllHolds = true;
      return flushSoon();
    },
    endGcLease,
    forget,
    isWriting: (key) => fresh.has(key),
    busy: (key) => fresh.has(key) || heldCount.has(key) || deleting.has(key) || isRowHeld(key),
    checked: async () => {
      await Promise.all([deps.db.check.passed(), deps.files.check?.passed()]);
    },
    doubt: () => {
      deps.db.check.doubt();
      deps.files.check?.doubt();
    },
    remove,
    bytesFree: quota.bytesFree,
    totals: () => ({ ...totals }),
    ensureSpace: quota.ensure,
  };
}
