/**
 * The links between stored blocks. Each is stored once, however many pins share it.
 *
 * A node is a block as one codec reads it. Its children are the distinct nodes that it links to, in
 * order. A pin is the parent of its root. A node exists only while it has a parent, so a pin needs
 * exactly the blocks that have a node. All other blocks are listed in the table `loose`. A wide
 * node links to most of its children through spans (link-spans.ts).
 *
 * A node's stamp says whether it is whole: whether everything below it is here, and was hashed
 * since it was last doubted. Damage doubts the pins that contain it, and an urgent scrub
 * everything. A walk may stop at a whole node.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { CID } from 'multiformats/cid';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import type { ScrubPass } from '../api.ts';
import type { BlockKey } from '../ipld/cid-text.ts';
import type { DagLink } from '../ipld/dag-walk.ts';
import { createPace } from '../ipld/pace.ts';
import type { ContentDb } from './content-db.ts';
import { aboveBlock, belowParent, isLinked, weightMax } from './content-schema.ts';
import { createSpanFinder, cutIntoSpans, spannedMin } from './link-spans.ts';
import type { NodeFigures, NodeId } from './node-id.ts';
import {
  blockOf,
  brokenStamp,
  doubtedStamp,
  firstSpan,
  firstStamp,
  isLostSql,
  isPin,
  isSpan,
  isSpanSql,
  isStoredSql,
  kindOfCid,
  nodeOfBlock,
  pinOfParent,
  releasingParent,
  wholenessOf,
} from './stored-states.ts';
import { createWholeNodes } from './whole-nodes.ts';

/** The most rows that one transaction or query handles, so that other work goes on in between. */
export const rowsAtOnce = 5000;

export interface StoredNode extends NodeFigures {
  readonly key: BlockKey;
}

type NodeSize = readonly [node: NodeId, bytes: number, nodesOfBlock: number];

export interface BlockLinks {
  /** Returns null if the table has no row for the block. */
  find(cid: Pick<CID, 'code'>, key: BlockKey): StoredNode | null;
  isWhole(node: StoredNode): boolean;
  /** Finds whole nodes among the links of a block at once, and may miss some. */
  findWhole(below: readonly DagLink[]): Map<DagLink, NodeFigures>;
  /** The lowest stamp of a whole node. */
  floor(): number;
  childrenOf(parent: NodeId): Iterable<StoredNode>;
  /** `partsOf`, `partIdsOf` and `parentsOf` include spans. A span has no key and no bytes. */
  partsOf(parent: NodeId): Iterable<StoredNode>;
  partIdsOf(parent: NodeId): NodeId[];
  parentsOf(node: NodeId): NodeId[];
  /** The block of a node that a pin needs, or that is held. */
  blockAt(node: NodeId): Pick<StoredNode, 'key' | 'bytes'> | undefined;
  /** For each of these nodes, in one query: its block's size and `nodesOfBlock`. */
  sizesOf(nodes: readonly NodeId[]): NodeSize[];
  /** The number of codecs under which pins need the block. */
  nodesOfBlock(block: number): number;
  /** Yields each node below `parent` once, apart from those that `isSkipped` and their children. */
  below(parent: NodeId, isSkipped?: (node: StoredNode) => boolean): AsyncGenerator<StoredNode>;
  /**
   * Records a hashed node in the caller's transaction. Throws `conflict` if the block is lost or a
   * child's stamp is below `stamp`. Returns true if the block was loose.
   */
  add(node: NodeId, children: readonly NodeId[], stamp: number): boolean;
  /** Keeps these nodes for a pin that is not complete yet. Throws `conflict` if one is gone. */
  attach(parent: NodeId, nodes: readonly NodeId[]): void;
  /**
   * Makes `root` the only child of the pin, in the caller's transaction. Throws `conflict` if its
   * stamp is below `stamp`.
   */
  setRoot(parent: NodeId, root: NodeId, stamp: number): void;
  /** Removes the pin's links in the caller's transaction, and the nodes that lose their parents. */
  release(parent: NodeId): void;
  /** Resolves once large releases have ended. */
  released(): Promise<void>;
  /** Tags the blocks that become loose from now on with a higher number, and returns it. */
  newTag(): number;
  /** The tag that a block gets if it becomes loose now. */
  tag(): number;
  /** Marks all nodes above a damaged block. Returns the ids of the pins among them. */
  breakAbove(key: BlockKey): number[];
  /** Has the next walk hash everything below this parent. */
  doubtBelow(parent: NodeId): void;
  /** Returns the stamp of the nodes that this pass has read. */
  stampOf(pass: ScrubPass): number;
  restamp(nodes: readonly NodeId[], stamp: number): Promise<void>;
}

interface Stamps {
  readonly floor: number;
  readonly pass: number;
  readonly passId: string;
}

const isRecordable = `(${isSpanSql('?1')}
  OR EXISTS (SELECT 1 FROM blocks WHERE id = ?1 >> 2 AND ${isStoredSql}))`;

function prepareAll({ sql }: ContentDb) {
  return {
    find: sql.prepare(
      `SELECT b.id * 4 + ?2 AS id, key, bytes, ifnull(stamp, ${doubtedStamp}) AS stamp,
       ifnull(weight, 0) AS weight
       FROM blocks b LEFT JOIN nodes n ON n.id = b.id * 4 + ?2 WHERE key = ?1`,
    ),
    partIds: sql.prepare('SELECT json_group_array(child) AS json FROM links WHERE parent = ?'),
    onlyChildren: sql.prepare(
      `SELECT json_group_array(child) AS json FROM links l WHERE parent = ?1
       AND NOT EXISTS (SELECT 1 FROM links WHERE child = l.child AND parent <> ?1)`,
    ),
    block: sql.prepare('SELECT key, bytes FROM blocks WHERE id = ? >> 2'),
    parts: sql.prepare(
      `SELECT seq, child AS id, key, bytes, stamp, weight FROM links
       CROSS JOIN nodes n ON n.id = child LEFT JOIN blocks b ON b.id = child >> 2
       WHERE parent = ? AND seq > ? AND (key IS NOT NULL OR ${isSpanSql('child')})
       ORDER BY seq LIMIT ${rowsAtOnce}`,
    ),
    parents: sql.prepare('SELECT json_group_array(parent) AS json FROM links WHERE child = ?'),
    addLinks: sql.prepare('INSERT OR IGNORE INTO links SELECT ?, key, value FROM json_each(?)'),
    wholeChildren: sql.prepare(
      `SELECT count(*) AS count, total(weight) AS weight FROM links CROSS JOIN nodes ON id = child
       WHERE parent = ? AND stamp >= ?
       AND child >> 2 NOT IN (SELECT id FROM blocks WHERE ${isLostSql})`,
    ),
    addNode: sql.prepare(
      `INSERT INTO nodes SELECT ?1, ?2, ?3, ?4 WHERE ${isRecordable} ON CONFLICT DO NOTHING`,
    ),
    raiseStamp: sql.prepare(
      `UPDATE nodes SET stamp = max(stamp, ?2) WHERE id = ?1 AND ${isRecordable}`,
    ),
    mendLeaf: sql.prepare('UPDATE nodes SET links = ?2, weight = ?3 WHERE id = ?1 AND links = 0'),
    reweigh: sql.prepare(
      `UPDATE nodes SET weight = due FROM
       (SELECT min(${weightMax}, (?1 < ${firstSpan}) + sum(weight)) AS due
       FROM links CROSS JOIN nodes ON id = child WHERE parent = ?1)
       WHERE id = ?1 AND weight <> due`,
    ),
    tighten: sql.prepare('DELETE FROM loose WHERE block = ? >> 2'),
    attach: sql.prepare(
      `INSERT INTO links SELECT ?1, key + 1 + (SELECT ifnull(max(seq), 0) FROM links
       WHERE parent = ?1), value FROM json_each(?2) WHERE value IN (SELECT id FROM nodes)`,
    ),
    setRoot: sql.prepare(
      'INSERT INTO links SELECT ?, 0, id FROM nodes WHERE id = ? AND stamp >= ?',
    ),
    hasChild: sql.prepare('SELECT 1 FROM links WHERE parent = ? LIMIT 1'),
    unlink: sql.prepare('DELETE FROM links WHERE parent = ? RETURNING child'),
    dropLinks: sql.prepare('DELETE FROM links WHERE parent = ?'),
    takePending: sql.prepare(
      `DELETE FROM links WHERE parent = ${releasingParent} AND seq IN (SELECT seq FROM links
       WHERE parent = ${releasingParent} ORDER BY seq DESC LIMIT ${rowsAtOnce}) RETURNING child`,
    ),
    dropNode: sql.prepare(
      `DELETE FROM nodes WHERE id = ?1 AND NOT EXISTS (SELECT 1 FROM links WHERE child = ?1)
       RETURNING links`,
    ),
    loosen: sql.prepare(`INSERT OR REPLACE INTO loose SELECT ?1, ?2 WHERE NOT ${isLinked('?1')}`),
    above: sql.prepare(`${aboveBlock(`stamp <> ${brokenStamp}`)} SELECT id FROM above`),
    breakNode: sql.prepare(`UPDATE nodes SET stamp = ${brokenStamp} WHERE id = ?`),
    doubtBelow: sql.prepare(
      `${belowParent(`stamp <> ${doubtedStamp} OR ${isSpanSql('child')}`)}
       UPDATE nodes SET stamp = ${doubtedStamp} WHERE id IN below AND stamp >= ${firstStamp}`,
    ),
    nodesOfBlock: sql.prepare('SELECT count(*) AS n FROM nodes WHERE id BETWEEN ?1 AND ?1 + 3'),
    sizes: sql.prepare(
      `SELECT json_group_array(json_array(value, ifnull(bytes, 0),
       (SELECT count(*) FROM nodes n WHERE n.id BETWEEN value & ~3 AND value | 3))) AS json
       FROM json_each(?) LEFT JOIN blocks b ON b.id = value >> 2`,
    ),
    restamp: sql.prepare(
      `UPDATE nodes SET stamp = ?1 WHERE id IN (SELECT value FROM json_each(?2))
       AND stamp BETWEEN ${firstStamp} AND ?1`,
    ),
    stamps: sql.prepare('SELECT floor, pass, pass_id AS passId FROM stamps'),
    setStamps: sql.prepare('INSERT OR REPLACE INTO stamps VALUES (1, ?, ?, ?)'),
  };
}

const parsed = <T>(row: Record<string, unknown> | undefined): T[] => JSON.parse(`${row?.json}`);

export function createBlockLinks(db: ContentDb): BlockLinks {
  const q = prepareAll(db);
  let stamps = (q.stamps.get() as Stamps | undefined) ?? {
    floor: firstStamp,
    pass: firstStamp,
    passId: '',
  };
  const wholeNodes = createWholeNodes(db);
  const spanFinder = createSpanFinder(db);
  let tag = 0;
  let releasing: Promise<void> | null = null;

  function forgetWhole(): void {
    wholeNodes.forget();
    spanFinder.forget();
  }

  function changed(): AgentError {
    forgetWhole();
    return new AgentError('conflict', 'a block was lost or doubted while its pin was recorded');
  }

  function* partsOf(parent: NodeId): Generator<StoredNode> {
    for (let after: number | undefined = -1; after !== undefined;) {
      const rows = q.parts.all(parent, after) as unknown as (StoredNode & { seq: number })[];
      yield* rows;
      after = rows.length < rowsAtOnce ? undefined : rows.at(-1)?.seq;
    }
  }

  function* childrenOf(parent: NodeId): Generator<StoredNode> {
    for (const part of partsOf(parent))
      if (isSpan(part.id)) yield* partsOf(part.id);
      else yield part;
  }

  const partIdsOf = (parent: NodeId): NodeId[] => parsed(q.partIds.get(parent));

  async function* below(
    parent: NodeId,
    isSkipped: (node: StoredNode) => boolean = () => false,
  ): AsyncGenerator<StoredNode> {
    const pace = createPace();
    const seen = new Set<NodeId>();
    const parents = [parent];
    for (let next = parents.pop(); next !== undefined; next = parents.pop())
      for (const node of childrenOf(next)) {
        await pace();
        if (seen.has(node.id) || isSkipped(node)) continue;
        seen.add(node.id);
        if (node.weight > 1) parents.push(node.id);
        yield node;
      }
  }

  const parentsOf = (node: NodeId): NodeId[] => parsed(q.parents.get(node));

  /** Corrects the weights above a node that was recorded as a leaf (false-leaves.ts). */
  function reweighAbove(node: NodeId): void {
    forgetWhole();
    const heavier = [node];
    for (const child of heavier)
      for (const parent of parentsOf(child))
        if (q.reweigh.run(parent).changes === 1) heavier.push(parent);
  }

  function record(node: NodeId, parts: readonly NodeId[], stamp: number): void {
    let weight = isSpan(node) ? 0 : 1;
    if (parts.length > 0) {
      q.addLinks.run(node, JSON.stringify(parts));
      const whole = q.wholeChildren.get(node, stamp) as { count: number; weight: number };
      if (whole.count !== parts.length) throw changed();
      weight = Math.min(weightMax, weight + whole.weight);
    }
    if (q.addNode.run(node, parts.length, weight, stamp).changes === 1) return;
    if (q.raiseStamp.run(node, stamp).changes !== 1) throw changed();
    if (parts.length > 0 && q.mendLeaf.run(node, parts.length, weight).changes === 1)
      reweighAbove(node);
  }

  /** Records the spans of a wide node, and returns its parts. A stored node keeps its own. */
  function recordSpans(node: NodeId, children: readonly NodeId[], stamp: number): NodeId[] {
    const stored = partIdsOf(node);
    for (const span of stored.filter(isSpan)) record(span, partIdsOf(span), stamp);
    if (stored.length > 0) return stored;
    const lists = cutIntoSpans(children);
    const spans = spanFinder.find(lists, stamp);
    return lists.flatMap((members, at) => {
      if (members.length === 1) return members;
      const span = present(spans[at], 'a span');
      if (span.stamp < stamp) record(span.id, members, stamp);
      return span.id;
    });
  }

  function add(node: NodeId, children: readonly NodeId[], stamp: number): boolean {
    const isWide = children.length >= spannedMin;
    record(node, isWide ? recordSpans(node, children, stamp) : children, stamp);
    return q.tighten.run(node).changes === 1;
  }

  function attach(parent: NodeId, nodes: readonly NodeId[]): void {
    if (q.attach.run(parent, JSON.stringify(nodes)).changes !== nodes.length) throw changed();
  }

  const childrenIn = (rows: readonly Record<string, unknown>[]): NodeId[] =>
    rows.map(({ child }) => child as NodeId);

  /** Drops each node that has no parent, and then its children in the same way. */
  function dropUnlinked(nodes: NodeId[]): void {
    for (let work = 0; work < rowsAtOnce && nodes.length > 0; work++) {
      const node = nodes.pop() as NodeId;
      const dropped = q.dropNode.get(node);
      if (dropped === undefined) continue;
      if (isSpan(node)) spanFinder.dropped(node);
      else {
        wholeNodes.dropped(node);
        q.loosen.run(blockOf(node), tag);
      }
      if (dropped.links === 0) continue;
      for (const child of parsed<NodeId>(q.onlyChildren.get(node))) nodes.push(child);
      work += Number(q.dropLinks.run(node).changes);
    }
    if (nodes.length === 0) return;
    q.attach.run(releasingParent, JSON.stringify(nodes));
    // If it fails, the next collection goes on with it, and reports the cause.
    released().catch(() => undefined);
  }

  async function releaseAll(): Promise<void> {
    await nextTurn(); // the caller may be inside a transaction
    while (q.hasChild.get(releasingParent) !== undefined) {
      db.together(() => dropUnlinked(childrenIn(q.takePending.all())));
      await nextTurn();
    }
  }

  function released(): Promise<void> {
    releasing ??= releaseAll().finally(() => {
      releasing = null;
    });
    return releasing;
  }

  function stampOf({ id, isUrgent }: ScrubPass): number {
    if (id === stamps.passId) return stamps.pass;
    // Blocks that arrive during a pass get the floor, so that the pass still reads them back.
    const next = { floor: isUrgent ? stamps.pass + 1 : stamps.floor, pass: stamps.pass + 2 };
    stamps = { ...next, passId: id };
    q.setStamps.run(next.floor, next.pass, id);
    return next.pass;
  }

  return {
    find: (cid, key) => (q.find.get(key, kindOfCid(cid)) as StoredNode | undefined) ?? null,
    isWhole: (node) => wholenessOf(node, stamps.floor) === 'whole',
    findWhole: (below) => wholeNodes.find(below, stamps.floor),
    floor: () => stamps.floor,
    childrenOf,
    partsOf,
    partIdsOf,
    blockAt: (node) => q.block.get(node) as ReturnType<BlockLinks['blockAt']>,
    parentsOf,
    sizesOf: (nodes) => parsed(q.sizes.get(JSON.stringify(nodes))),
    nodesOfBlock: (block) => Number(q.nodesOfBlock.get(nodeOfBlock(block, 0))?.n),
    below,
    add,
    attach,
    setRoot: (parent, root, stamp) => {
      const before = q.hasChild.get(parent) === undefined ? [] : childrenIn(q.unlink.all(parent));
      if (q.setRoot.run(parent, root, stamp).changes !== 1) throw changed();
      dropUnlinked(before);
    },
    release: (parent) => dropUnlinked(childrenIn(q.unlink.all(parent))),
    released,
    newTag: () => {
      // Tags of an earlier process remain in the table, so the numbers do not start at 1.
      tag = Math.max(tag + 1, Date.now());
      return tag;
    },
    tag: () => tag,
    breakAbove: (key) => {
      forgetWhole();
      const ids = q.above.all(key).map(({ id }) => id as NodeId);
      for (const id of ids) if (!isPin(id)) q.breakNode.run(id);
      return ids.filter(isPin).map(pinOfParent);
    },
    doubtBelow: (parent) => {
      forgetWhole();
      q.doubtBelow.run(parent);
    },
    stampOf,
    restamp: async (nodes, stamp) => {
      for (let at = 0; at < nodes.length; at += rowsAtOnce) {
        if (at > 0) await nextTurn();
        q.restamp.run(stamp, JSON.stringify(nodes.slice(at, at + rowsAtOnce)));
      }
    },
  };
}
