/**
 * The durable pin table. It stores each pin's state, attempts and time of the last change, and the
 * ordered block list of a pinned DAG. The order is depth first with each block once. It is the same
 * on every node, so a challenge can name a block by index.
 *
 * Invariant: `pinned` is committed with the end of the list, after the blocks are durable. An
 * unfinished pin keeps its partial blocks through holds.
 */

import type { CidText, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { pagesAfter } from '../../system/pages.ts';
import type { CopySize } from '../../wire/node-message.ts';
import type { PinState, PinStatus } from '../api.ts';
import { pinPageMax } from '../api.ts';
import type { BlockKey } from '../formats/cid-text.ts';
import { createPace } from '../formats/pace.ts';
import type { ContentDb, Statement } from '../stores/content-db.ts';

const listChunkMax = 2000;
/** A page of unreferenced blocks has at most this many, and reads at most this many rows. */
const looseMax = 250;
const scannedMax = 20_000;
/**
 * The `next_try_ms` of a pinned row whose list is known to be whole (list-audit.ts). A pinned row
 * has no other use for that column, and every release resets it when it requeues the pin.
 */
const checkedMark = -1;

/**
 * The GC lease of orphan blocks (orphan-blocks.ts). Once every pin is complete, it gives up the
 * blocks that a pin lists. The others stay for a week.
 */
export const orphansGcLease = 0;

export interface PinRow extends PinStatus {
  readonly id: number;
}

export interface PinTable {
  /** Makes sure that the pins exist; new ones start as queued. */
  ensure(cids: readonly CidText[], nowMs: Ms): PinRow[];
  find(cid: CidText): PinRow | null;
  /** Returns the page of pins that follows `after`, in CID order. */
  page(after: CidText | null, limit: number): PinStatus[];
  /**
   * Returns the due pins of a lane, oldest due time first. Pins in `fetching` are included, because
   * an attempt whose result could not be written leaves its pin in that state.
   */
  due(lane: 'fresh' | 'tried', nowMs: Ms, limit: number): CidText[];
  /** Returns the page of unfinished pins that follows `after`, in CID order. */
  unfinished(after: CidText | null, limit: number): CidText[];
  /** When the next tried pin is due, or null. */
  nextDueMs(): Ms | null;
  update(id: number, change: PinChange): void;
  /**
   * Stores the list and, in the last durable transaction, the state `pinned`. Throws `damaged` if a
   * listed block is lost by then.
   */
  complete(id: number, list: readonly BlockKey[], bytes: number, nowMs: Ms): Promise<void>;
  remove(id: number): Promise<void>;
  /** Returns pinned pins whose list an older release stored, and that have not been checked. */
  unchecked(limit: number): PinRow[];
  markChecked(ids: readonly number[]): void;
  /** Whether the pin's list has the block. */
  lists(id: number, key: BlockKey): boolean;
  /** Holds all blocks that the pin lists. */
  holdList(id: number, gcLease: number): void;
  /** The block with that number in the pin's order, or null. */
  blockAt(id: number, seq: number): BlockKey | null;
  /** Makes pins due that would wait longer than `waitMsMax`, as after the clock was set back. */
  endWaits(nowMs: Ms, waitMsMax: Ms): void;
  /** Every unavailable pin becomes due within `spreadMs`. */
  hurry(nowMs: Ms, spreadMs: Ms): void;
  /** Makes this failed or unavailable pin due, or all of them. Returns how many there are. */
  retry(cid: CidText | null): number;
  /** Pinned pins that list the block go back to queued. */
  requeueUsers(key: BlockKey, nowMs: Ms, why: string): PinRow[];
  /** The same for one pin, unless it is not pinned (any more). */
  requeue(id: number, nowMs: Ms, why: string): PinRow[];
  /** A lost block of a pin that was whole once, or null. */
  anyLostBlock(): BlockKey | null;
  /** True when a pin's list or a hold refers to the block. */
  refers(key: BlockKey): boolean;
  /** Pages, by row number, through the blocks to which neither refers. */
  unreferenced(after: number): { keys: BlockKey[]; next: number | null };
  /** Blocks that only this GC lease holds and no pin lists. */
  heldOnlyBy(gcLease: number): BlockKey[];
}

export interface PinChange extends Omit<PinStatus, 'cid'> {
  readonly nextTryMs: Ms;
}

/** Selects a `PinRow`. */
const columns = `id, cid, state, since_ms AS sinceMs, attempts, bytes_done AS bytesDone,
  bytes_total AS bytesTotal, blocks, last_error AS lastError`;

/** Lists the states so that SQLite uses the index, which it does not for `<>`. */
const isUnfinished = "state IN ('queued', 'fetching', 'failed', 'unavailable')";

/** Merges one index range per state, so the cost follows the limit and not the number of pins. */
const dueOf = (states: readonly PinState[], attempts: string): string =>
  `${states
    .map(
      (state) => `SELECT cid, next_try_ms, id FROM pins
        WHERE state = '${state}' AND next_try_ms <= ?1 AND ${attempts}`,
    )
    .join(' UNION ALL ')} ORDER BY 2, 3 LIMIT ?2`;

const requeuePinned = `UPDATE pins SET state = 'queued', since_ms = ?, next_try_ms = 0,
  last_error = ? WHERE state = 'pinned'`;

/** Runs a statement that returns `columns`. */
const rowsOf = (statement: Statement, ...values: (string | number)[]): PinRow[] =>
  statement.all(...values) as unknown as PinRow[];

/** Returns the status without the internal row id. */
export function statusOf(row: PinRow): PinStatus {
  const { id: _, ...status } = row;
  return status;
}

function prepareAll({ sql }: ContentDb) {
  return {
    insert: sql.prepare(
      "INSERT OR IGNORE INTO pins (cid, state, since_ms) VALUES (?, 'queued', ?)",
    ),
    find: sql.prepare(`SELECT ${columns} FROM pins WHERE cid = ?`),
    page: sql.prepare(`SELECT ${columns} FROM pins WHERE cid > ? ORDER BY cid LIMIT ?`),
    unfinishedPage: sql.prepare(
      `SELECT cid FROM pins WHERE ${isUnfinished} AND +cid > ? ORDER BY cid LIMIT ?`,
    ),
    unfinishedScan: sql.prepare(
      "SELECT cid FROM pins WHERE +state <> 'pinned' AND cid > ? ORDER BY cid LIMIT ?",
    ),
    hasManyUnfinished: sql.prepare(`SELECT 1 FROM pins WHERE ${isUnfinished} LIMIT 1 OFFSET 10000`),
    dueFresh: sql.prepare(dueOf(['queued', 'fetching'], 'attempts = 0')),
    dueTried: sql.prepare(dueOf(['queued', 'fetching', 'failed', 'unavailable'], 'attempts > 0')),
    nextDue: sql.prepare(
      `SELECT min(at) AS at FROM (${['queued', 'failed', 'unavailable']
        .map((state) => `SELECT min(next_try_ms) AS at FROM pins WHERE state = '${state}'`)
        .join(' UNION ALL ')})`,
    ),
    update: sql.prepare(
      `UPDATE pins SET state = ?, since_ms = ?, attempts = ?, next_try_ms = ?, bytes_done = ?,
       bytes_total = ?, blocks = ?, last_error = ? WHERE id = ?`,
    ),
    done: sql.prepare(
      `UPDATE pins SET state = 'pinned', since_ms = ?, bytes_done = ?, bytes_total = ?, blocks = ?,
       last_error = NULL, next_try_ms = ${checkedMark} WHERE id = ?`,
    ),
    unchecked: sql.prepare(
      `SELECT ${columns} FROM pins WHERE state = 'pinned' AND next_try_ms > ${checkedMark} LIMIT ?`,
    ),
    markChecked: sql.prepare(
      `UPDATE pins SET next_try_ms = ${checkedMark} WHERE id = ? AND state = 'pinned'`,
    ),
    lists: sql.prepare(
      `SELECT 1 FROM pin_blocks INDEXED BY pin_blocks_block
       WHERE pin = ? AND block = (SELECT id FROM blocks WHERE key = ?)`,
    ),
    lostBlock: sql.prepare(
      `SELECT b.key AS key FROM pin_blocks p JOIN blocks b ON b.id = p.block
       WHERE p.pin = ? AND b.bytes < 0 LIMIT 1`,
    ),
    anyLostBlock: sql.prepare(
      `SELECT b.key AS key FROM pins CROSS JOIN pin_blocks p ON p.pin = pins.id
       CROSS JOIN blocks b ON b.id = p.block WHERE ${isUnfinished} AND b.bytes < 0 LIMIT 1`,
    ),
    dropPin: sql.prepare('DELETE FROM pins WHERE id = ?'),
    dropList: sql.prepare('DELETE FROM pin_blocks WHERE pin = ?'),
    dropHolds: sql.prepare('DELETE FROM holds WHERE holder = ?'),
    holdList: sql.prepare(
      'INSERT OR IGNORE INTO holds SELECT ?, block FROM pin_blocks WHERE pin = ?',
    ),
    unfinished: sql.prepare(`SELECT 1 FROM pins WHERE ${isUnfinished} LIMIT 1`),
    dropFound: sql.prepare(
      `DELETE FROM holds WHERE holder = ${orphansGcLease}
       AND EXISTS (SELECT 1 FROM pin_blocks WHERE block = holds.block)`,
    ),
    addToList: sql.prepare(
      'INSERT INTO pin_blocks (pin, seq, block) SELECT ?, ?, id FROM blocks WHERE key = ?',
    ),
    blockAt: sql.prepare(
      `SELECT b.key AS key FROM pin_blocks p JOIN blocks b ON b.id = p.block
       WHERE p.pin = ? AND p.seq = ?`,
    ),
    endWaits: sql.prepare(
      `UPDATE pins SET next_try_ms = ? WHERE state IN ('queued', 'failed', 'unavailable')
       AND next_try_ms > ?`,
    ),
    hurry: sql.prepare(
      `UPDATE pins SET next_try_ms = min(next_try_ms, ? + abs(random() % 1000) / 1000.0 * ?)
       WHERE state = 'unavailable'`,
    ),
    retry: sql.prepare(
      `UPDATE pins SET next_try_ms = 0
       WHERE state IN ('failed', 'unavailable') AND (?1 IS NULL OR cid = ?1)`,
    ),
    requeueUsers: sql.prepare(
      `${requeuePinned} AND id IN (SELECT pin FROM pin_blocks
       WHERE block = (SELECT id FROM blocks WHERE key = ?)) RETURNING ${columns}`,
    ),
    requeue: sql.prepare(`${requeuePinned} AND id = ? RETURNING ${columns}`),
    refers: sql.prepare(
      `SELECT 1 FROM blocks b WHERE key = ? AND (
       EXISTS (SELECT 1 FROM pin_blocks WHERE block = b.id) OR
       EXISTS (SELECT 1 FROM holds WHERE block = b.id))`,
    ),
    unreferenced: sql.prepare(
      `SELECT id, key FROM blocks b WHERE id > ?1 AND id <= ?2
       AND NOT EXISTS (SELECT 1 FROM pin_blocks WHERE block = b.id)
       AND NOT EXISTS (SELECT 1 FROM holds WHERE block = b.id) ORDER BY id LIMIT ${looseMax}`,
    ),
    nextBlock: sql.prepare('SELECT min(id) AS id FROM blocks WHERE id > ?'),
    heldOnly: sql.prepare(
      `SELECT b.key AS key FROM holds h JOIN blocks b ON b.id = h.block WHERE h.holder = ?1
       AND NOT EXISTS (SELECT 1 FROM pin_blocks WHERE block = b.id)
       AND NOT EXISTS (SELECT 1 FROM holds WHERE block = b.id AND holder <> ?1)`,
    ),
  };
}

export function createPinTable(db: ContentDb): PinTable {
  const q = prepareAll(db);
  // What was being fetched when the process ended is due again at once.
  db.sql.exec("UPDATE pins SET state = 'queued', next_try_ms = 0 WHERE state = 'fetching'");

  function find(cid: CidText): PinRow | null {
    return (q.find.get(cid) as PinRow | undefined) ?? null;
  }

  function update(id: number, c: PinChange): void {
    q.update.run(
      c.state,
      c.sinceMs,
      c.attempts,
      c.nextTryMs,
      c.bytesDone,
      c.bytesTotal,
      c.blocks,
      c.lastError,
      id,
    );
  }

  function settleFound(): void {
    if (q.unfinished.get() === undefined) q.dropFound.run();
  }

  async function complete(
    id: number,
    list: readonly BlockKey[],
    bytes: number,
    nowMs: Ms,
  ): Promise<void> {
    const addChunk = (from: number): void => {
      if (from === 0) q.dropList.run(id);
      for (const [i, key] of list.slice(from, from + listChunkMax).entries())
        if (q.addToList.run(id, from + i, key).changes !== 1)
          throw new AgentError('damaged', `block ${key} vanished while its pin was recorded`);
    };
    let seq = 0;
    for (; list.length - seq > listChunkMax; seq += listChunkMax) {
      db.together(() => addChunk(seq));
      await new Promise((resolve) => setImmediate(resolve)); // other work goes on in between
    }
    await db.soon(() => {
      addChunk(seq);
      const lost = q.lostBlock.get(id);
      if (lost !== undefined)
        throw new AgentError('damaged', `block ${lost.key} was lost while its pin was recorded`);
      q.done.run(nowMs, bytes, bytes, list.length, id);
      q.dropHolds.run(id);
      settleFound();
    });
  }

  function remove(id: number): Promise<void> {
    return db.soon(() => {
      q.dropList.run(id);
      q.dropHolds.run(id);
      q.dropPin.run(id);
      settleFound();
    });
  }

  return {
    ensure: (cids, nowMs) => {
      db.together(() => {
        for (const cid of cids) q.insert.run(cid, nowMs);
      });
      return cids.flatMap((cid) => find(cid) ?? []);
    },
    find,
    page: (after, limit) => rowsOf(q.page, after ?? '', limit).map(statusOf),
    unfinished: (after, limit) => {
      // Sorting all unfinished pins for every page is cheaper only while they are few.
      const page = q.hasManyUnfinished.get() === undefined ? q.unfinishedPage : q.unfinishedScan;
      return page.all(after ?? '', limit).map(({ cid }) => String(cid));
    },
    due: (lane, nowMs, limit) =>
      (lane === 'fresh' ? q.dueFresh : q.dueTried).all(nowMs, limit).map(({ cid }) => String(cid)),
    nextDueMs: () => (q.nextDue.get() as { at: number | null }).at,
    update,
    complete,
    remove,
    unchecked: (limit) => rowsOf(q.unchecked, limit),
    markChecked: (ids) =>
      db.together(() => {
        for (const id of ids) q.markChecked.run(id);
      }),
    lists: (id, key) => q.lists.get(id, key) !== undefined,
    holdList: (id, gcLease) => void q.holdList.run(gcLease, id),
    blockAt: (id, seq) => (q.blockAt.get(id, seq) as { key: string } | undefined)?.key ?? null,
    endWaits: (nowMs, waitMsMax) => void q.endWaits.run(nowMs, nowMs + waitMsMax),
    hurry: (nowMs, spreadMs) => void q.hurry.run(nowMs, spreadMs),
    retry: (cid) => Number(q.retry.run(cid).changes),
    requeueUsers: (key, nowMs, why) => rowsOf(q.requeueUsers, nowMs, why, key),
    requeue: (id, nowMs, why) => rowsOf(q.requeue, nowMs, why, id),
    anyLostBlock: () => (q.anyLostBlock.get()?.key as BlockKey | undefined) ?? null,
    refers: (key) => q.refers.get(key) !== undefined,
    unreferenced: (after) => {
      const end = after + scannedMax;
      const rows = q.unreferenced.all(after, end) as { id: number; key: BlockKey }[];
      const last = rows.length === looseMax ? (rows.at(-1)?.id ?? end) : end;
      const { id } = q.nextBlock.get(last) as { id: number | null };
      return { keys: rows.map(({ key }) => key), next: id === null ? null : id - 1 };
    },
    heldOnlyBy: (gcLease) => (q.heldOnly.all(gcLease) as { key: string }[]).map((row) => row.key),
  };
}

/** All pins of the table, in CID order. */
export const pinPages = (
  table: Pick<PinTable, 'page'>,
  limit = pinPageMax,
): Iterable<PinStatus[]> => pagesAfter<PinStatus>((last) => table.page(last?.cid ?? null, limit));

const blocksPerQuery = 2000;

/** Measures how much of each copy is its own, and so would be freed by its removal. */
export function createCopySizes(
  { sql }: ContentDb,
  table: Pick<PinTable, 'find'>,
): (cids: readonly CidText[]) => Promise<(CopySize | null)[]> {
  const ownBytesOf = sql.prepare(
    `SELECT total(b.bytes) AS bytes FROM pin_blocks p JOIN blocks b ON b.id = p.block
     WHERE p.pin = ?1 AND p.seq >= ?2 AND p.seq < ?2 + ${blocksPerQuery} AND b.bytes > 0
       AND NOT EXISTS (SELECT 1 FROM pin_blocks WHERE block = p.block AND pin <> ?1)`,
  );

  return async (cids) => {
    const pace = createPace();
    const sizes: (CopySize | null)[] = [];
    for (const cid of cids) {
      const row = table.find(cid);
      const isComplete = row?.state === 'pinned';
      let ownBytes = 0;
      for (let seq = 0; isComplete && seq < row.blocks; seq += blocksPerQuery) {
        ownBytes += Number(ownBytesOf.get(row.id, seq)?.bytes);
        await pace();
      }
      sizes.push(isComplete ? { bytes: row.bytesDone, ownBytes } : null);
    }
    return sizes;
  };
}
