/**
 * Counts the bytes of several copies together, each block once. The copy with the most blocks is
 * not walked, and the walk of another stops at what is counted already. So a large folder that is
 * being edited costs nothing, and a second version of it costs its difference.
 */
import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import type { CidText } from '#base/brand.ts';
import type { DistinctBytes } from '../api.ts';
import type { BlockLinks } from '../stores/block-links.ts';
import type { NodeId } from '../stores/node-id.ts';
import { parentOfPin } from '../stores/stored-states.ts';
import type { PinRow, PinTable } from './pin-table.ts';

/** The nodes that one count may look at. A copy may take half of what is left. */
const stepsMax = 400_000;
const depthMax = 256;
const rememberedMax = 16;

async function count(links: BlockLinks, copies: readonly PinRow[]): Promise<DistinctBytes> {
  const [first, ...others] = copies.toSorted((a, b) => b.blocks - a.blocks);
  if (first === undefined) return { cids: [], bytes: 0 };
  const inFirst = new Map<NodeId, boolean>([[parentOfPin(first.id), true]]);
  const counted = new Set<NodeId>();
  const cids = [first.cid];
  let bytes = first.bytesDone;
  let steps = 0;

  function isInFirst(node: NodeId, depth = 0): boolean {
    let isIn = inFirst.get(node);
    if (isIn !== undefined || node <= 0 || depth > depthMax) return isIn ?? false;
    steps += 1;
    isIn = links.parentsOf(node).some((above) => isInFirst(above, depth + 1));
    inFirst.set(node, isIn);
    return isIn;
  }

  /** Returns false, and counts nothing, if the copy takes too many steps. */
  async function add({ id }: PinRow): Promise<boolean> {
    const lastStep = (steps + stepsMax) / 2;
    const own: NodeId[] = [];
    let ownBytes = 0;
    const isKnown = (node: { id: NodeId }): boolean => {
      steps += 1;
      return steps <= lastStep && (counted.has(node.id) || isInFirst(node.id));
    };
    for await (const node of links.below(parentOfPin(id), isKnown)) {
      if (steps > lastStep) return false;
      own.push(node.id);
      ownBytes += Math.max(0, node.bytes);
    }
    for (const node of own) counted.add(node);
    bytes += ownBytes;
    return true;
  }

  for (const copy of others) if (await add(copy)) cids.push(copy.cid);
  return { cids, bytes };
}

export function createDistinctBytes(
  links: BlockLinks,
  table: Pick<PinTable, 'find'>,
): (cids: readonly CidText[]) => Promise<DistinctBytes> {
  const counts = new LRUCache<string, Promise<DistinctBytes>>({ max: rememberedMax });
  return (cids) => {
    const copies = cids.toSorted().flatMap((cid) => {
      const row = table.find(cid);
      const hasLinks = row?.state === 'pinned' && links.partIdsOf(parentOfPin(row.id)).length > 0;
      return hasLinks ? [row] : [];
    });
    const key = hash('sha256', copies.map(({ id, cid }) => `${id} ${cid}`).join());
    const counting = counts.get(key) ?? count(links, copies);
    counts.set(key, counting);
    counting.catch(() => counts.delete(key));
    return counting;
  };
}
