/**
 * The durable pin table. It stores each pin's state, attempts and time of the last change, and
 * links a complete pin to its root (stores/block-links.ts).
 *
 * Invariant: `pinned` is committed with the link to a whole root, after the blocks are durable. An
 * unfinished pin keeps its partial blocks through holds.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { present } from '#base/assert.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { pagesAfter } from '#base/system/pages.ts';
import type { CopySize } from '#base/wire/cluster/node-message.ts';
import type { BlockCount, PinState, PinStatus } from '../api.ts';
import { pinPageMax } from '../api.ts';
import { type BlockKey, cidText, parseCid, rawCode } from '../ipld/cid-text.ts';
import { blocksMax } from '../ipld/dag-walk.ts';
import { type BlockLinks, rowsAtOnce, type StoredNode } from '../stores/block-links.ts';
import type { ContentDb, Statement } from '../stores/content-db.ts';
import { belowParent, isLinked } from '../stores/content-schema.ts';
import { spannedMin } from '../stores/link-spans.ts';
import type { NodeId } from '../stores/node-id.ts';
import {
  brokenStamp,
  isBlockSql,
  isLostSql,
  linkedMark,
  orphansGcLease,
  parentOfPin,
  pinOfParent,
} from '../stores/stored-states.ts';
import { type CountedCopy, countAtOnce, countCopy, ownBytesOf, pinsAbove } from './copy-sizes.ts';
import { type DagTrace, type NewNode, tooManyBlocks } from './dag-trace.ts';

/** A page of unreferenced blocks has at most this many, and reads at most this many rows. */
const looseMax = 250;
const scannedMax = 20_000;

export interface PinRow extends PinStatus {
  readonly id: number;
}

export interface PinTable {
  /** Makes sure that the pins exist; new ones start as queued. */
  ensure(cids: readonly CidText[], nowMs: Ms): PinRow[];
  find(cid: CidText): PinRow | null;
  /** The pins that exist among `cids`, in their order. */
  findMany(cids: readonly CidText[]): PinRow[];
  stateOf(cid: CidText): PinState | null;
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
   * Records the new nodes and, in the last durable transaction, the state `pinned`. Throws
   * `conflict` if a block is lost or doubted by then.
   */
  complete(id: number, trace: DagTrace, nowMs: Ms): Promise<void>;
  /**
   * Makes a pin that does not exist, and completes it, in one durable transaction that begins with
   * `first`. Returns null if that is too much at once; `ensure` and `complete` then do the rest.
   */
  completeNew(trace: DagTrace, nowMs: Ms, first: () => void): Promise<PinRow | null>;
  /**
   * Durably keeps all of a DAG with holes for its pin, which stays unfinished. The nodes above the
   * holes are recorded as broken and without links, so the pin links to their children itself.
   */
  keepAroundHoles(id: number, trace: DagTrace): Promise<void>;
  /**
   * Makes pins of raw blocks that were just stored, in one durable transaction that begins with
   * `first`. Skips those that have a pin.
   */
  pinBlocks(
    blocks: readonly { cid: CidText; key: BlockKey }[],
    nowMs: Ms,
    first: () => void,
  ): PinStatus[];
  remove(id: number): Promise<void>;
  /** The newest complete pin above the largest node that the DAG shares, or null. */
  baseOf(trace: DagTrace): PinRow | null;
  /** The root of a pinned pin; null for any other. */
  linkedRoot(id: number): StoredNode | null;
  wasComplete(id: number): boolean;
  /** For each complete copy its bytes, and those that its removal would free. */
  sizesOf(cids: readonly CidText[]): Promise<(CopySize | null)[]>;
  /** Holds all blocks of the pin. */
  holdBlocks(id: number, gcLease: number): void;
  /** Makes pins due that would wait longer than `waitMsMax`, as after the clock was set back. */
  endWaits(nowMs: Ms, waitMsMax: Ms): void;
  /** Every unavailable pin becomes due within `spreadMs`. */
  hurry(nowMs: Ms, spreadMs: Ms): void;
  /** Makes this failed or unavailable pin due, or all of them. Returns how many there are. */
  retry(cid: CidText | null): number;
  /**
   * Pinned pins that contain the block go back to queued, and all their blocks are hashed again.
   */
  requeueUsers(key: BlockKey, nowMs: Ms, why: string): PinRow[];
  /** The same for one pin, unless it is not pinned (any more). */
  requeue(id: number, nowMs: Ms, why: string): PinRow[];
  /** A lost block of a pin that was whole once, or null. */
  anyLostBlock(): BlockKey | null;
  /** True when a pin needs the block, or a hold refers to it. */
  refers(key: BlockKey): boolean;
  /**
   * Pages, by row number, through the other blocks. It leaves out those that have become loose
   * since the tag `since` (`BlockLinks.newTag`).
   */
  unreferenced(after: number, since?: number): { keys: BlockKey[]; next: number | null };
  /** Whether `unreferenced` would list the block now. */
  isGarbage(key: BlockKey, since?: number): boolean;
  /** Blocks that only this GC lease holds and no pin needs. */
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

/**
 * The table's conditions for deleting the loose block `b` (decision 37). The tags from `?1` to `?2`
 * are spared. A higher one is from a process whose clock was ahead.
 */
const isGarbage = `collection NOT BETWEEN ?1 AND ?2 AND NOT ${isLinked('b.id')}
  AND NOT EXISTS (SELECT 1 FROM holds WHERE block = b.id)`;

const requeuePinned = `UPDATE pins SET state = 'queued', since_ms = ?, next_try_ms = 0,
  last_error = ? WHERE state = 'pinned'`;

/** Runs a statement that returns `columns`. */
const rowsOf = (statement: Statement, ...values: (string | number)[]): PinRow[] =>
  statement.all(...values) as unknown as PinRow[];

/** Returns the status without the internal row id. */
export function pinStatusOf(row: PinRow): PinStatus {
  const { id: _, ...status } = row;
  return status;
}

function pinnedStatus(cid: CidText, { bytes, blocks }: BlockCount, sinceMs: Ms): PinStatus {
  const sizes = { bytesDone: bytes, bytesTotal: bytes, blocks };
  return { cid, state: 'pinned', sinceMs, attempts: 0, ...sizes, lastError: null };
}

/** Throws `not-found` unless the pin is complete here. */
export function pinnedRow(table: Pick<PinTable, 'find'>, cid: CidText): PinRow {
  const row = table.find(cidText(parseCid(cid, 'cid')));
  if (row?.state === 'pinned') return row;
  const state = row === null ? 'not pinned here' : `${row.state} here, not pinned`;
  throw new AgentError('not-found', `${cid} is ${state}`);
}

/** Splits the nodes into groups for one transaction each. There is at least one group. */
function groupsOf(nodes: readonly NewNode[]): NewNode[][] {
  const groups: NewNode[][] = [[]];
  let rows = 0;
  for (const node of nodes) {
    if (rows >= rowsAtOnce) {
      groups.push([]);
      rows = 0;
    }
    groups.at(-1)?.push(node);
    rows += 1 + node.children.length;
  }
  return groups;
}

function prepareAll({ sql }: ContentDb) {
  return {
    insert: sql.prepare(
      "INSERT OR IGNORE INTO pins (cid, state, since_ms) VALUES (?, 'queued', ?)",
    ),
    insertPinned: sql.prepare(
      `INSERT OR IGNORE INTO pins (cid, state, since_ms, next_try_ms, bytes_done, bytes_total,
       blocks) VALUES (?1, 'pinned', ?2, ${linkedMark}, ?3, ?3, 1)`,
    ),
    find: sql.prepare(`SELECT ${columns} FROM pins WHERE cid = ?`),
    findMany: sql.prepare(
      `SELECT ${columns} FROM (SELECT value FROM json_each(?)) CROSS JOIN pins ON cid = value`,
    ),
    state: sql.prepare('SELECT state FROM pins WHERE cid = ?'),
    byId: sql.prepare(`SELECT ${columns} FROM pins WHERE id = ?`),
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
       last_error = NULL, next_try_ms = ${linkedMark} WHERE id = ?`,
    ),
    isLinked: sql.prepare(`SELECT 1 FROM pins WHERE id = ? AND next_try_ms = ${linkedMark}`),
    hasRoot: sql.prepare('SELECT 1 FROM links WHERE parent = ? AND seq = 0'),
    anyLostBlock: sql.prepare(
      `SELECT key FROM blocks b WHERE ${isLostSql} AND ${isLinked('b.id')} LIMIT 1`,
    ),
    dropPin: sql.prepare('DELETE FROM pins WHERE id = ?'),
    dropHolds: sql.prepare('DELETE FROM holds WHERE holder = ?'),
    holdBlocks: sql.prepare(
      `${belowParent()} INSERT OR IGNORE INTO holds SELECT ?2, id >> 2 FROM below
       WHERE ${isBlockSql('id')}`,
    ),
    hasFound: sql.prepare(`SELECT 1 FROM holds WHERE holder = ${orphansGcLease} LIMIT 1`),
    unfinished: sql.prepare(`SELECT 1 FROM pins WHERE ${isUnfinished} LIMIT 1`),
    dropFound: sql.prepare(
      `DELETE FROM holds WHERE holder = ${orphansGcLease} AND ${isLinked('holds.block')}`,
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
    requeue: sql.prepare(`${requeuePinned} AND id = ? RETURNING ${columns}`),
    refers: sql.prepare(
      `SELECT 1 FROM blocks b WHERE key = ?
       AND (${isLinked('b.id')} OR EXISTS (SELECT 1 FROM holds WHERE block = b.id))`,
    ),
    scanEnd: sql.prepare(
      `SELECT max(block) AS id FROM
       (SELECT block FROM loose WHERE block > ? ORDER BY block LIMIT ${scannedMax})`,
    ),
    unreferenced: sql.prepare(
      `SELECT id, key FROM loose l CROSS JOIN blocks b ON id = l.block
       WHERE l.block > ?3 AND l.block <= ?4 AND ${isGarbage} ORDER BY l.block LIMIT ${looseMax}`,
    ),
    isGarbage: sql.prepare(
      `SELECT 1 FROM blocks b CROSS JOIN loose l ON id = l.block WHERE key = ?3 AND ${isGarbage}`,
    ),
    hasLoose: sql.prepare('SELECT 1 FROM loose WHERE block > ? LIMIT 1'),
    heldOnly: sql.prepare(
      `SELECT b.key AS key FROM holds h JOIN blocks b ON b.id = h.block WHERE h.holder = ?1
       AND NOT ${isLinked('b.id')}
       AND NOT EXISTS (SELECT 1 FROM holds WHERE block = b.id AND holder <> ?1)`,
    ),
  };
}

export function createPinTable(db: ContentDb, links: BlockLinks): PinTable {
  const q = prepareAll(db);
  // A pin that was being fetched when the process ended is due again at once.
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

  const byId = (id: number): PinRow | undefined => q.byId.get(id) as PinRow | undefined;

  function isUnchanged({ id, cid, sinceMs }: PinRow): boolean {
    const now = byId(id);
    return now?.state === 'pinned' && now.cid === cid && now.sinceMs === sinceMs;
  }

  function settleFound(): void {
    if (q.hasFound.get() !== undefined && q.unfinished.get() === undefined) q.dropFound.run();
  }

  /** Returns those that no pin has needed so far. */
  function addNodes(nodes: readonly NewNode[], stamp: number): NodeId[] {
    return nodes.flatMap(({ id, children }) => (links.add(id, children, stamp) ? id : []));
  }

  /** Records these groups of nodes. The pin keeps those that have no parent yet. */
  async function addGroups(id: number, groups: readonly NewNode[][]): Promise<void> {
    for (const group of groups) {
      const tops = new Set(group.map((node) => node.id));
      for (const { children } of group) for (const child of children) tops.delete(child);
      db.together(() => {
        addNodes(group, links.floor());
        links.attach(parentOfPin(id), [...tops]);
      });
      await nextTurn();
    }
  }

  function baseOf({ whole }: DagTrace): PinRow | null {
    const [first] = whole;
    if (first === undefined) return null;
    const largest = whole.reduce((one, other) => (other.weight > one.weight ? other : one), first);
    for (const parent of pinsAbove(links, largest.id)) {
      const row = byId(pinOfParent(parent));
      if (row?.state === 'pinned') return row;
    }
    return null;
  }

  function countedBaseOf(trace: DagTrace): CountedCopy | null {
    const row = baseOf(trace);
    if (row === null) return null;
    const { blocks, bytesDone: bytes } = row;
    return { parent: parentOfPin(row.id), blocks, bytes, isUnchanged: () => isUnchanged(row) };
  }

  /** Counts a DAG whose nodes are recorded below the pin. */
  async function countOf(id: number, trace: DagTrace): Promise<BlockCount> {
    const pin = { parent: parentOfPin(id), root: trace.rootId };
    const count = await countCopy(links, pin, () => countedBaseOf(trace));
    if (count.blocks > blocksMax) throw tooManyBlocks(trace.root);
    return count;
  }

  async function complete(id: number, trace: DagTrace, nowMs: Ms): Promise<void> {
    const groups = groupsOf(trace.nodes);
    const last = trace.count === null ? [] : (groups.pop() ?? []);
    await addGroups(id, groups);
    if (trace.count === null && trace.nodes.length === 0)
      db.together(() => links.attach(parentOfPin(id), [trace.rootId]));
    const { blocks, bytes } = trace.count ?? (await countOf(id, trace));
    await db.soon(() => {
      addNodes(last, links.floor());
      links.setRoot(parentOfPin(id), trace.rootId, links.floor());
      q.done.run(nowMs, bytes, bytes, blocks, id);
      q.dropHolds.run(id);
      settleFound();
    });
  }

  async function completeNew(
    trace: DagTrace,
    nowMs: Ms,
    first: () => void,
  ): Promise<PinRow | null> {
    const { rootId: root, nodes } = trace;
    if (groupsOf(nodes).length > 1) return null;
    const cid = cidText(trace.root);
    return db.soon((): PinRow | null => {
      const { changes, lastInsertRowid } = q.insert.run(cid, nowMs);
      if (changes === 0) return null;
      first();
      const id = Number(lastInsertRowid);
      const parent = parentOfPin(id);
      const base = trace.count === null ? countedBaseOf(trace) : null;
      const unshared = addNodes(nodes, links.floor());
      const narrow = nodes.filter(({ children }) => children.length < spannedMin);
      const parts = new Map(narrow.map((node) => [node.id, node.children]));
      const count =
        trace.count ?? (base && countAtOnce(links, { parent, root, unshared, parts }, base));
      if (count === null || count.blocks > blocksMax) {
        links.attach(parent, [root]);
        return null;
      }
      const { blocks, bytes } = count;
      links.setRoot(parent, root, links.floor());
      q.done.run(nowMs, bytes, bytes, blocks, id);
      settleFound();
      return { id, ...pinnedStatus(cid, count, nowMs) };
    });
  }

  async function keepAroundHoles(id: number, { nodes, broken }: DagTrace): Promise<void> {
    await addGroups(id, groupsOf(nodes));
    await db.soon(() => {
      for (const node of broken) {
        links.add(node.id, [], brokenStamp);
        links.attach(parentOfPin(id), [node.id, ...node.children]);
      }
    });
  }

  function pinBlock(cid: CidText, key: BlockKey, sinceMs: Ms): PinStatus[] {
    const { id, bytes } = present(links.find({ code: rawCode }, key), 'a held block');
    const { changes, lastInsertRowid } = q.insertPinned.run(cid, sinceMs, bytes);
    if (changes === 0) return [];
    links.add(id, [], links.floor());
    links.setRoot(parentOfPin(Number(lastInsertRowid)), id, links.floor());
    return [pinnedStatus(cid, { bytes, blocks: 1 }, sinceMs)];
  }

  function remove(id: number): Promise<void> {
    return db.soon(() => {
      links.release(parentOfPin(id));
      q.dropHolds.run(id);
      q.dropPin.run(id);
      settleFound();
    });
  }

  function requeue(id: number, nowMs: Ms, why: string): PinRow[] {
    const rows = rowsOf(q.requeue, nowMs, why, id);
    if (rows.length > 0) links.doubtBelow(parentOfPin(id));
    return rows;
  }

  function linkedRoot(id: number): StoredNode | null {
    if (q.isLinked.get(id) === undefined) return null;
    const [root = null] = links.childrenOf(parentOfPin(id));
    return root;
  }

  async function sizesOf(cids: readonly CidText[]): Promise<(CopySize | null)[]> {
    const sizes: (CopySize | null)[] = [];
    for (const cid of cids) {
      const row = find(cid);
      if (row?.state !== 'pinned') sizes.push(null);
      else
        sizes.push({
          bytes: row.bytesDone,
          ownBytes: await ownBytesOf(links, parentOfPin(row.id)),
        });
    }
    return sizes;
  }

  function unreferenced(after: number, since = Infinity): ReturnType<PinTable['unreferenced']> {
    const end = (q.scanEnd.get(after)?.id as number | null) ?? after;
    const rows = q.unreferenced.all(since, links.tag(), after, end) as {
      id: number;
      key: BlockKey;
    }[];
    const last = rows.length === looseMax ? (rows.at(-1)?.id ?? end) : end;
    const next = q.hasLoose.get(last) === undefined ? null : last;
    return { keys: rows.map(({ key }) => key), next };
  }

  return {
    ensure: (cids, nowMs) => {
      db.together(() => {
        for (const cid of cids) q.insert.run(cid, nowMs);
      });
      return cids.flatMap((cid) => find(cid) ?? []);
    },
    find,
    findMany: (cids) => rowsOf(q.findMany, JSON.stringify(cids)),
    stateOf: (cid) => (q.state.get(cid)?.state as PinState | undefined) ?? null,
    page: (after, limit) => rowsOf(q.page, after ?? '', limit).map(pinStatusOf),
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
    completeNew,
    keepAroundHoles,
    pinBlocks: (blocks, nowMs, first) =>
      db.durably(() => {
        first();
        return blocks.flatMap(({ cid, key }) => pinBlock(cid, key, nowMs));
      }),
    remove,
    baseOf,
    linkedRoot,
    wasComplete: (id) => q.hasRoot.get(parentOfPin(id)) !== undefined,
    sizesOf,
    holdBlocks: (id, gcLease) => void q.holdBlocks.run(parentOfPin(id), gcLease),
    endWaits: (nowMs, waitMsMax) => void q.endWaits.run(nowMs, nowMs + waitMsMax),
    hurry: (nowMs, spreadMs) => void q.hurry.run(nowMs, spreadMs),
    retry: (cid) => Number(q.retry.run(cid).changes),
    requeueUsers: (key, nowMs, why) =>
      db.together(() => links.breakAbove(key).flatMap((id) => requeue(id, nowMs, why))),
    requeue: (id, nowMs, why) => db.together(() => requeue(id, nowMs, why)),
    anyLostBlock: () => (q.anyLostBlock.get()?.key as BlockKey | undefined) ?? null,
    refers: (key) => q.refers.get(key) !== undefined,
    unreferenced,
    isGarbage: (key, since = Infinity) => q.isGarbage.get(since, links.tag(), key) !== undefined,
    heldOnlyBy: (gcLease) => (q.heldOnly.all(gcLease) as { key: string }[]).map((row) => row.key),
  };
}

/** All pins of the table, in CID order. */
export const pinPages = (
  table: Pick<PinTable, 'page'>,
  limit = pinPageMax,
): Iterable<PinStatus[]> => pagesAfter<PinStatus>((last) => table.page(last?.cid ?? null, limit));
