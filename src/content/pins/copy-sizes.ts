/**
 * Counts the distinct blocks of a copy from the table of links. A new version is counted by its
 * difference from a copy that it shares blocks with, so the cost follows the change.
 */

import type { BlockCount } from '../api.ts';
import { createPace } from '../formats/pace.ts';
import { type BlockLinks, blockOf, type NodeId, type StoredNode } from '../stores/block-links.ts';

/** The search for the copies above a node climbs at most this far. */
const depthMax = 256;
const climbedMax = 2000;
/** A difference is given up after this share of the steps that a plain count takes. */
const stepsShare = 1 / 4;

/** A complete copy, as a parent in the table of links. */
export interface CountedCopy extends BlockCount {
  readonly parent: NodeId;
  isUnchanged(): boolean;
}

/** Some of the pins above a node, as parents, the newest first. */
export function pinsAbove(links: BlockLinks, node: NodeId): NodeId[] {
  const met = new Set([node]);
  for (const one of met) {
    if (met.size >= climbedMax) break;
    if (one > 0) for (const parent of links.parentsOf(one)) met.add(parent);
  }
  return [...met].filter((id) => id < 0).sort((a, b) => a - b);
}

async function countOf(
  nodes: AsyncIterable<StoredNode>,
  counts: (node: StoredNode) => boolean = () => true,
): Promise<BlockCount> {
  const blocks = new Set<number>();
  let bytes = 0;
  for await (const node of nodes) {
    if (blocks.has(blockOf(node.id)) || !counts(node)) continue;
    blocks.add(blockOf(node.id));
    bytes += node.bytes;
  }
  return { blocks: blocks.size, bytes };
}

/** Counts the blocks below `parent` that `other` lacks. Returns null if that takes too long. */
async function countBeyond(
  links: BlockLinks,
  { parent, other }: { readonly parent: NodeId; readonly other: NodeId },
  stepsMax: number,
): Promise<BlockCount | null> {
  const known = new Map<NodeId, boolean>([[other, true]]);
  let steps = 0;

  function isInOther(node: NodeId, depth = 0): boolean {
    let isIn = known.get(node);
    if (isIn !== undefined || node <= 0) return isIn ?? false;
    steps += depth < depthMax ? 1 : Infinity;
    if (steps > stepsMax) return true; // this ends the walk
    isIn = links.parentsOf(node).some((above) => isInOther(above, depth + 1));
    known.set(node, isIn);
    return isIn;
  }

  const isNewBlock = ({ id }: StoredNode): boolean =>
    ![0, 1, 2, 3].some((kind) => isInOther(blockOf(id) * 4 + kind));
  const count = await countOf(
    links.below(parent, ({ id }) => isInOther(id)),
    isNewBlock,
  );
  return steps > stepsMax ? null : count;
}

/** Counts the blocks below `parent`. */
export async function countCopy(
  links: BlockLinks,
  parent: NodeId,
  base: CountedCopy | null,
): Promise<BlockCount> {
  if (base !== null) {
    const weight = [...links.childrenOf(parent)].reduce((sum, node) => sum + node.weight, 0);
    const stepsMax = Math.min(weight, base.blocks) * stepsShare;
    const added = await countBeyond(links, { parent, other: base.parent }, stepsMax);
    const removed =
      added && (await countBeyond(links, { parent: base.parent, other: parent }, stepsMax));
    if (added && removed && base.isUnchanged())
      return {
        blocks: base.blocks + added.blocks - removed.blocks,
        bytes: base.bytes + added.bytes - removed.bytes,
      };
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
    for (const node of links.childrenOf(parent)) {
      await pace();
      const left = (others.get(node.id) ?? links.parentsOf(node.id).length) - 1;
      if (left > 0) {
        others.set(node.id, left);
        continue;
      }
      others.delete(node.id);
      if (node.weight > 1) parents.push(node.id);
      yield node;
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
