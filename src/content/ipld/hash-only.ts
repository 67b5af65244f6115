/** Computes the CIDs of an upload without storing it. */
import { decode as decodePb } from '@ipld/dag-pb';
import type { CID } from 'multiformats/cid';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import type { AddEntry } from '../api.ts';
import type { BlockLoader } from './car-file.ts';
import { dagPbCode } from './cid-text.ts';
import { writtenLinksOf } from './dag.ts';
import type { FileShape } from './import-profile.ts';
import { createPace } from './pace.ts';
import { importUnixfs } from './unixfs-import.ts';

/** The folders are built on the main thread, and kept in memory. */
const entriesMax = 10_000;
/** The UnixFS types of a folder, and of a shard of one. The type is the first field of the data. */
const folderTypes = [1, 5];

const isFolder = (cid: CID, block: Uint8Array): boolean =>
  cid.code === dagPbCode && folderTypes.includes(decodePb(block).Data?.[1] ?? 0);

export interface HashedTree {
  readonly cid: CID;
  /** The bytes of its blocks, counted as a link counts them. */
  readonly size: number;
  /** The loader has at least the blocks of the folders. */
  readonly load: BlockLoader;
}

export const treeOf = (cid: CID, block: Uint8Array, load: BlockLoader): HashedTree => ({
  cid,
  size: writtenLinksOf(cid, block).reduce((sum, { bytes }) => sum + (bytes ?? 0), block.length),
  load,
});

const loaderOf =
  (blocks: ReadonlyMap<string, Uint8Array>): BlockLoader =>
  async (cid) =>
    present(blocks.get(`${cid}`), 'the block of a folder');

/** Returns the function that hashes each top-level entry of one request. */
export function createHashing(shape: FileShape) {
  const pace = createPace();
  let count = 0;

  async function* counted(entries: AsyncIterable<AddEntry>): AsyncGenerator<AddEntry> {
    for await (const entry of entries) {
      count += 1;
      if (count > entriesMax)
        throw new AgentError('too-large', `only-hash takes at most ${entriesMax} entries`);
      yield entry;
    }
  }

  return async (entries: AsyncIterable<AddEntry>): Promise<HashedTree> => {
    const kept = new Map<string, Uint8Array>();
    let last: Uint8Array | undefined;
    async function put(cid: CID, block: Uint8Array): Promise<void> {
      last = block;
      if (isFolder(cid, block)) kept.set(`${cid}`, block);
      await pace();
    }
    const { root } = await importUnixfs(put, counted(entries), () => undefined, shape);
    // The root of a file is its last block.
    const block = present(kept.get(`${root}`) ?? last, 'the root of an upload');
    return treeOf(root, block, loaderOf(kept));
  };
}
