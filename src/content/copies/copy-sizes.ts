/**
 * Counts the distinct blocks of a copy from the table of links. A new version is counted by its
 * difference from a copy that it shares blocks with, so the cost follows the change.
 */

import type { BlockCount } from '../api.ts';
import { createPace } from '../ipld/pace.ts';
import { type BlockLinks, rowsAtOnce, type StoredNode } from '../stores/block-links.ts';
import type { NodeId } from '../stores/node-id.ts';
import { blockOf, isPin, isSpan, kindOfNode, nodeOfBlock } from '../stores/stored-states.ts';

/** The search for the copies above a node climbs at most this far. */
const depthMax = 256;
const climbedMax = 2000;
/** A difference is given up after this share of the steps that a plain count takes. */
const stepsShare = 1 / 2;
const basesMax = 3;

/** A pin whose nodes are recorded. Until it is complete, it links to others besides its root. */
interface Recorded {
  readonly parent: NodeId;
  readonly root: NodeId;
  /** Nodes that are known to lie below no other pin. */
  readonly unshared?: readonly NodeId[];
  /** The parts of some nodes, which then need no query. */
  readonly parts?: ReadonlyMap<NodeId, readonly NodeId[]>;
}

/** A complete copy, as a parent in the table of links. */
export interface CountedCopy extends BlockCount {
  readonly parent: NodeId;
  isUnchanged(): boolean;
}

/**
 * Some of the pins above a node, as parents. It climbs by the newest parent first, so the first pin
 * is usually the newest, and is found in a few steps however many versions share the node.
 */
export function* pinsAbove(links: BlockLinks, node: NodeId): Generator<NodeId> {
  const met = new Set<NodeId>();
  const waiting = [node];
  for (let one = waiting.pop(); one !== undefined && met.size < climbedMax; one = waiting.pop()) {
    if (met.has(one)) continue;
    met.add(one);
    if (isPin(one)) yield one;
    else if (one > 0) waiting.push(...newestLast(links.parentsOf(one)).slice(-climbedMax));
  }
}

/** A pin's number is negated, and a higher one is newer. */
const newestLast = (parents: NodeId[]): NodeId[] =>
  parents.sort((a, b) => Math.abs(a) - Math.abs(b));

async function countOf(nodes: AsyncIterable<StoredNode>): Promise<BlockCount> {
  const blocks = new Set<number>();
  let bytes = 0;
  for await (const node of nodes) {
    if (blocks.has(blockOf(node.id))) continue;
    blocks.add(blockOf(node.id));
    bytes += node.bytes;
  }
  return { blocks: blocks.size, bytes };
}

/** Work that yields wherever it may be interrupted. */
type Steps<T> = Generator<void, T>;

/** One of two copies that are compared. */
interface Side {
  /** For each node that was checked, whether it lies below this copy. */
  readonly has: Map<NodeId, boolean>;
  /** The nodes that its walk has reached. */
  readonly met: Set<NodeId>;
  /** The nodes of the present level of its walk. */
  level: NodeId[];
  /** The nodes that the other copy lacks, without spans. */
  readonly own: NodeId[];
}

/**
 * Counts how much more lies below `parent` than below `other`. Returns null if that takes too long.
 * Both are walked level by level from their roots, so the many links that two versions of a block
 * share cancel out without a query.
 */
function* countDifference(
  links: BlockLinks,
  { parent, root, unshared = [], parts }: Recorded,
  other: NodeId,
  stepsMax: number,
): Steps<BlockCount | null> {
  const sideOf = (top: NodeId, roots: NodeId[]): Side => ({
    has: new Map([[top, true]]),
    met: new Set(roots),
    level: roots,
    own: [],
  });
  const sides = [sideOf(parent, [root]), sideOf(other, links.partIdsOf(other))] as const;
  let steps = 0;

  function isIn(side: Side, node: NodeId, depth = 0): boolean {
    let isBelow = side.met.has(node) || side.has.get(node);
    if (isBelow !== undefined || node <= 0) return isBelow ?? false;
    steps += depth < depthMax ? 1 : Infinity;
    if (steps > stepsMax) return true; // this ends the walk
    isBelow = links.parentsOf(node).some((above) => isIn(side, above, depth + 1));
    side.has.set(node, isBelow);
    return isBelow;
  }

  function* descend(side: Side): Steps<void> {
    for (const node of side.level.splice(0)) {
      if (!isSpan(node) && kindOfNode(node) === 0) continue;
      yield;
      for (const child of parts?.get(node) ?? links.partIdsOf(node)) {
        if (!side.met.has(child)) side.level.push(child);
        side.met.add(child);
      }
    }
  }

  function* keepOwn(side: Side, rival: Side): Steps<void> {
    for (const node of side.level.splice(0).filter((one) => !rival.met.has(one))) {
      yield;
      if (isIn(rival, node)) continue;
      side.level.push(node);
      if (!isSpan(node)) side.own.push(node);
    }
  }

  /** The rival may have a block under another codec. */
  function* countOwn({ own }: Side, rival: Side): Steps<BlockCount> {
    const sizes = new Map<number, number>();
    for (let at = 0; at < own.length; at += rowsAtOnce) {
      yield;
      for (const [node, bytes, nodes] of links.sizesOf(own.slice(at, at + rowsAtOnce))) {
        const block = blockOf(node);
        const kinds = nodes === 1 ? [] : [0, 1, 2, 3];
        if (!kinds.some((kind) => isIn(rival, nodeOfBlock(block, kind)))) sizes.set(block, bytes);
      }
    }
    return { blocks: sizes.size, bytes: [...sizes.values()].reduce((sum, one) => sum + one, 0) };
  }

  const [mine, theirs] = sides;
  for (const node of unshared) theirs.has.set(node, false);
  while (sides.some(({ level }) => level.length > 0)) {
    yield* keepOwn(mine, theirs);
    yield* keepOwn(theirs, mine);
    if (steps > stepsMax) return null;
    for (const side of sides) yield* descend(side);
  }
  const more = yield* countOwn(mine, theirs);
  const fewer = yield* countOwn(theirs, mine);
  if (steps > stepsMax) return null;
  return { blocks: more.blocks - fewer.blocks, bytes: more.bytes - fewer.bytes };
}

async function paced<T>(steps: Steps<T>): Promise<T> {
  const pace = createPace();
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value;
    await pace();
  }
}

const sumOf = (base: BlockCount, more: BlockCount): BlockCount => ({
  blocks: base.blocks + more.blocks,
  bytes: base.bytes + more.bytes,
});

/** Counts without a pause, as a transaction must. Returns null unless the difference is small. */
export function countAtOnce(
  links: BlockLinks,
  pin: Recorded,
  base: CountedCopy,
): BlockCount | null {
  const steps = countDifference(links, pin, base.parent, rowsAtOnce);
  for (let taken = 0; taken < rowsAtOnce; taken++) {
    const { done, value } = steps.next();
    if (done) return value && sumOf(base, value);
  }
  return null;
}

/** Counts the blocks below the pin. A busy name may release a base during the count. */
export async function countCopy(
  links: BlockLinks,
  pin: Recorded,
  findBase: () => CountedCopy | null,
): Promise<BlockCount> {
  const { parent } = pin;
  for (let attempt = 0; attempt < basesMax; attempt++) {
    const base = findBase();
    if (base === null) break;
    const weight = [...links.childrenOf(parent)].reduce((sum, node) => sum + node.weight, 0);
    const stepsMax = Math.min(weight, base.blocks) * stepsShare;
    const more = await paced(countDifference(links, pin, base.parent, stepsMax));
    if (!base.isUnchanged()) continue;
    if (more === null) break;
    return sumOf(base, more);
  }
  return countOf(links.below(parent));
}

/** Yields the nodes that only this pin needs, and that its removal would release. */
export async function* ownNodes(links: BlockLinks, pin: NodeId): AsyncGenerator<StoredNode> {
  const pace = createPace();
  /** How many parents of each node are not known to be the pin's own. */
  const others = new Map<NodeId, number>();
  const parents = [pin];
  for (let parent = parents.pop(); parent !== undefined; parent = parents.pop())
    for (const node of links.partsOf(parent)) {
      await pace();
      const left = (others.get(node.id) ?? links.parentsOf(node.id).length) - 1;
      if (left > 0) {
        others.set(node.id, left);
        continue;
      }
      others.delete(node.id);
      if (node.weight > 1) parents.push(node.id);
      if (!isSpan(node.id)) yield node;
    }
}

export async function ownBytesOf(links: BlockLinks, pin: NodeId): Promise<number> {
  /** For the blocks that several codecs read: how many of their nodes were met. */
  const met = new Map<number, number>();
  let ownBytes = 0;
  for await (const { id, bytes } of ownNodes(links, pin)) {
    const block = blockOf(id);
    const count = (met.get(block) ?? 0) + 1;
    if (count < links.nodesOfBlock(block)) met.set(block, count);
    else ownBytes += Math.max(0, bytes);
  }
  return ownBytes;
}
