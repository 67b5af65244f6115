/**
 * Joins stored files into one, by building new nodes above their leaves. No content is read. If all
 * but the last have whole leaves, the result is the file that an add of the same bytes builds.
 */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { BlockLoader } from '../car-file.ts';
import { rawCode } from '../cid-text.ts';
import { cidOfWalkKey } from '../dag-walk.ts';
import { type FileNode, storeAbove, storeLeaf } from '../file-nodes.ts';
import { shapeOf } from '../import-profile.ts';
import { createPace } from '../pace.ts';
import type { Linked } from '../tree-edit/folder-blocks.ts';
import { usualLinks } from '../usual-links.ts';

const loadsAtOnce = 16;

/** A DAG whose new blocks are not stored yet. */
export interface BuiltFile extends Linked {
  readonly blocks: { cid: string; bytes: Uint8Array }[];
}

/** The leaves below a node that an add has built under the default profile. */
async function leavesOf({ cid, size }: Linked, load: BlockLoader): Promise<FileNode[]> {
  if (cid.code === rawCode) return size === 0 ? [] : [{ cid, size: BigInt(size), bytes: size }];
  const read = usualLinks(await load(cid), (link, bytes) => ({ link, bytes }));
  if (read === null) throw new AgentError('internal', `no add has built the block ${cid}`);
  const leaves: FileNode[] = [];
  for (const { link, bytes } of read.links)
    leaves.push(...(await leavesOf({ cid: cidOfWalkKey(link), size: bytes }, load)));
  return leaves;
}

/** Each root is a folder that has one file. `loaderOf` loads the blocks below it. */
export async function joinFiles(
  roots: readonly CID[],
  loaderOf: (root: CID) => BlockLoader,
): Promise<BuiltFile> {
  const pace = createPace();
  const blocks: BuiltFile['blocks'] = [];
  const put = async (cid: CID, bytes: Uint8Array): Promise<void> => {
    blocks.push({ cid: `${cid}`, bytes });
  };

  async function* leaves(): AsyncGenerator<FileNode> {
    let isEmpty = true;
    for (let at = 0; at < roots.length; at += loadsAtOnce) {
      const group = roots.slice(at, at + loadsAtOnce);
      const reading = group.map((cid) => leavesOf({ cid, size: 0 }, loaderOf(cid)));
      for (const leaf of (await Promise.all(reading)).flat()) {
        await pace();
        isEmpty = false;
        yield leaf;
      }
    }
    if (isEmpty) yield storeLeaf(put, shapeOf(), new Uint8Array());
  }

  const { cid, size } = await storeAbove(put, shapeOf(), leaves());
  return { cid, size: Number(size), blocks };
}
