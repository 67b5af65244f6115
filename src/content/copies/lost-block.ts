/**
 * Finds a block of a DAG that the store is known to have lost. Damage doubts the whole pin, so a
 * walk would hash all that comes before that block, and again at each attempt of each version.
 */
import type { CID } from 'multiformats/cid';
import { blockKey, rawCode } from '../ipld/cid-text.ts';
import { linksOf } from '../ipld/dag.ts';
import { createDagWalk, type DagLink } from '../ipld/dag-walk.ts';
import type { BlockLinks } from '../stores/block-links.ts';
import { brokenStamp } from '../stores/stored-states.ts';
import type { VerifiedBlocks } from './verified-blocks.ts';

const readsMax = 256;

export interface LostBlockDeps {
  readonly links: Pick<BlockLinks, 'find'>;
  readonly verifiedBlocks: Pick<VerifiedBlocks, 'read'>;
}

/** Follows only broken nodes, and those of a new version that are not recorded yet. */
export async function firstLostBlock(
  { links, verifiedBlocks }: LostBlockDeps,
  root: CID,
  signal: AbortSignal,
): Promise<DagLink | null> {
  const walk = createDagWalk(root);
  let reads = 0;
  for await (const link of walk.steps(signal)) {
    const { cid } = link;
    const key = blockKey(cid);
    const node = links.find(cid, key);
    const isBroken = node?.stamp === brokenStamp;
    const isNewParent = node?.weight === 0 && cid.code !== rawCode;
    if (!isBroken && !isNewParent) continue;
    if (reads === readsMax) break;
    reads += 1;
    const bytes = await verifiedBlocks.read(key);
    if (bytes !== null) walk.descend(linksOf(cid, bytes));
    else if (isBroken) return link;
  }
  return null;
}
