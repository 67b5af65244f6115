/**
 * Lists the blocks of a DAG for the challenges that a leader of release 0.7 sends while versions
 * differ. The order depends only on the root, so an index means the same block on every node. Raw
 * leaves are not read; they are known from their links.
 */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { type BlockKey, blockKey, cidText, rawCode } from '../ipld/cid-text.ts';
import { linksOf } from '../ipld/dag.ts';
import { createDagWalk, type DagLink } from '../ipld/dag-walk.ts';

export interface ListDeps {
  readonly store: { bytesOf(key: BlockKey): number | null; isLeaf?(key: BlockKey): boolean };
  /** Gives a verified block, or null. */
  readonly verifiedBlocks: { read(key: BlockKey): Promise<Uint8Array | null> };
}

/**
 * The DAG's blocks, depth first, each once. Throws `not-found` when one is missing or corrupt here.
 *
 * What lies below the second codec of a block comes last.
 */
export async function listDag(root: CID, { store, verifiedBlocks }: ListDeps): Promise<BlockKey[]> {
  const keys = new Set<BlockKey>();
  const walk = createDagWalk(root);
  const postponed: DagLink[] = [];
  const notHere = (cid: CID): AgentError =>
    new AgentError('not-found', `block ${cidText(cid)} is not here`);

  async function descend(cid: CID, key: BlockKey): Promise<void> {
    const block = await verifiedBlocks.read(key);
    if (block === null) throw notHere(cid);
    walk.descend(linksOf(cid, block));
  }

  for (;;) {
    for await (const link of walk.steps()) {
      const key = blockKey(link.cid);
      const isRaw = link.cid.code === rawCode;
      if (keys.has(key)) {
        if (!isRaw) postponed.push(link);
        continue;
      }
      const size = store.bytesOf(key);
      if (size === null) throw notHere(link.cid);
      keys.add(key);
      const isLeaf = isRaw || store.isLeaf?.(key);
      if (!isLeaf) await descend(link.cid, key);
    }
    const late = postponed.pop();
    if (late === undefined) return [...keys];
    await descend(late.cid, blockKey(late.cid));
  }
}
