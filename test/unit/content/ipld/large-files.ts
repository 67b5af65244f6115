/** Very large files whose leaves are nearly all the same block, so that they cost no time. */
import { importFile } from 'ipfs-unixfs-importer';
import type { CID } from 'multiformats/cid';
import { type FileNode, type PutBlock, storeAbove, storeLeaf } from '#content/ipld/file-nodes.ts';
import { fileShapes, type ProfileName } from '#content/ipld/import-profile.ts';

/** The file is zeros between these two words. */
export const marks = { first: 'first', last: 'last' } as const;

export function createBlocks() {
  const blocks = new Map<string, { cid: CID; bytes: Uint8Array }>();
  const put: PutBlock = async (cid, bytes) => void blocks.set(`${cid.toV1()}`, { cid, bytes });
  async function load(cid: CID): Promise<Uint8Array> {
    const found = blocks.get(`${cid.toV1()}`);
    if (found === undefined) throw new Error(`no block ${cid}`);
    return found.bytes;
  }
  return { blocks, put, load };
}

/** These bytes of the file of `size` bytes. */
export function partOf(size: number, start: number, end: number): Buffer {
  const part = Buffer.alloc(Math.min(size, end) - start);
  const write = (word: string, at: number): void => {
    for (const [i, byte] of Buffer.from(word).entries()) part[at + i - start] = byte;
  };
  write(marks.first, 0);
  write(marks.last, size - marks.last.length);
  return part;
}

/** Hashes the first leaf, the last two, and one that stands in for all between. */
async function* leavesOf<Leaf>(
  size: number,
  leafBytes: number,
  store: (chunk: Uint8Array) => Promise<Leaf>,
): AsyncGenerator<Leaf> {
  const between = await store(Buffer.alloc(leafBytes));
  for (let at = 0; at < size; at += leafBytes) {
    const isMarked = at === 0 || at + 2 * leafBytes >= size;
    yield isMarked ? await store(partOf(size, at, at + leafBytes)) : between;
  }
}

export function storeLargeFile(
  put: PutBlock,
  profile: ProfileName,
  size: number,
): Promise<FileNode> {
  const shape = fileShapes[profile];
  const leaves = leavesOf(size, shape.leafBytes, (chunk) => storeLeaf(put, shape, chunk));
  return storeAbove(put, shape, leaves);
}

const releasedOptions = {
  'unixfs-v1-2025': { profile: 'unixfs-v1-2025' },
  'unixfs-v0-2015': { profile: 'unixfs-v0-2015' },
  'kubo-cidv1': { profile: 'unixfs-v0-2015', cidVersion: 1, rawLeaves: true },
  'kubo-raw-leaves': { profile: 'unixfs-v0-2015', rawLeaves: true },
} as const;

/** The same file as releases up to 0.3.0 stored it, with the importer's own file builder. */
export function storeAsReleased(put: PutBlock, profile: ProfileName, size: number) {
  const blocks = { put: (cid: CID, block: Uint8Array) => put(cid, block).then(() => cid) };
  const target = blocks as unknown as Parameters<typeof importFile>[1];
  const store = (content: Uint8Array) =>
    importFile({ content }, target, { ...releasedOptions[profile] });
  return importFile({ content: new Uint8Array() }, target, {
    ...releasedOptions[profile],
    bufferImporter: async function* () {
      for await (const leaf of leavesOf(size, fileShapes[profile].leafBytes, store))
        yield async () => ({ ...leaf, block: new Uint8Array() });
    },
  });
}
