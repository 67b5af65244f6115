/** Estimates how much of a DAG is whole here already, before the DAG is fetched. */

import type { CID } from 'multiformats/cid';
import { blockKey } from '../ipld/cid-text.ts';
import { linksOf } from '../ipld/dag.ts';
import type { DagLink } from '../ipld/dag-walk.ts';
import type { BlockLinks } from '../stores/block-links.ts';
import { kindOfCid } from '../stores/stored-states.ts';

const depthMax = 8;
/** A smaller part makes no difference to how a DAG is fetched. */
const bytesMin = 1024 * 1024;
/** A node with this many links, of which none is whole, is taken to be new. */
const tellingLinks = 16;

/**
 * Adds up the sizes that the links to whole nodes claim, along the path of the largest other links.
 * `below` are the links of the root.
 */
export async function sharedBytesOf(
  links: Pick<BlockLinks, 'find' | 'findWhole' | 'isWhole'>,
  below: readonly DagLink[],
  load: (link: DagLink) => Promise<Uint8Array>,
): Promise<number> {
  const isWhole = (cid: CID): boolean => {
    const node = links.find(cid, blockKey(cid));
    return node !== null && links.isWhole(node);
  };
  let sharedBytes = 0;
  let level = below;
  for (let depth = 1; ; depth++) {
    let largest: DagLink | null = null;
    const before = sharedBytes;
    const whole = links.findWhole(level);
    for (const link of level) {
      if (whole.has(link) || isWhole(link.cid)) sharedBytes += link.bytes ?? 0;
      else if ((link.bytes ?? 0) > (largest?.bytes ?? bytesMin)) largest = link;
    }
    const isNew = sharedBytes === before && level.length >= tellingLinks;
    if (largest === null || kindOfCid(largest.cid) === 0 || isNew || depth === depthMax)
      return sharedBytes;
    level = linksOf(largest.cid, await load(largest));
  }
}
