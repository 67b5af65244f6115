/** Files of 2 GiB and more as the importer's own builder writes them, which releases have used. */
import { buffer } from 'node:stream/consumers';
import { decode, encode } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import { checkFileNode } from '#content/ipld/built-nodes.ts';
import { dagPbCode } from '#content/ipld/cid-text.ts';
import { fileBytes, sizeOf } from '#content/ipld/file-bytes.ts';
import { type FileNode, storeAbove } from '#content/ipld/file-nodes.ts';
import { fileShapes, type ProfileName } from '#content/ipld/import-profile.ts';
import { mendSizes } from '#content/ipld/malformed/malformed-sizes.ts';
import { mendedDagOf } from '#content/ipld/malformed/mended-dag.ts';
import { createReadMemory } from '#content/ipld/read-memory.ts';
import { loadEntry } from '#content/ipld/resolve-path.ts';
import { importFolderNode, type TreeNode } from '#content/ipld/unixfs-import.ts';
import { createBlocks, partOf, storeAsReleased, storeLargeFile } from './large-files.ts';

/** A full subtree of the second level, in the profiles of kubo. */
const subtreeBytes = 174 * 174 * 256 * 1024;

test.each<[ProfileName, number]>([
  ['unixfs-v1-2025', 2 ** 31],
  ['unixfs-v1-2025', 2_500_000_123],
  ['unixfs-v1-2025', 2 ** 32 - 1],
  ['unixfs-v0-2015', 2 ** 31 + 200],
  ['kubo-cidv1', subtreeBytes + 2 ** 31 + 7],
  ['kubo-raw-leaves', subtreeBytes + 2 ** 32 - 1],
])('a malformed file (%s, %d bytes) is read, and mends to a new add', async (profile, size) => {
  const { put, load } = createBlocks();
  const old = await storeAsReleased(put, profile, size);
  const entry = await loadEntry(old.cid, load);
  expect(sizeOf(entry)).toBe(size);
  for (const start of [0, 2 ** 31 - 50, size - 100]) {
    const range = { start, end: start + 100 };
    const read = fileBytes(entry, range, (cid) => loadEntry(cid, load), createReadMemory().share());
    expect(await buffer(read)).toEqual(partOf(size, range.start, range.end));
  }
  const mended = await mendedDagOf(old.cid, load);
  const added = await storeLargeFile(put, profile, size);
  expect(`${added.cid}`).not.toBe(`${old.cid}`);
  expect(`${mended?.root}`).toBe(`${added.cid}`);
  expect(mended?.paths).toEqual(['']);
  expect(await mendedDagOf(added.cid, load)).toBeNull();
});

test.each([2 ** 31 - 1, 2 ** 32, 2 ** 33 + 1])('a file of %d bytes was right', async (size) => {
  const { put, load } = createBlocks();
  const old = await storeAsReleased(put, 'unixfs-v1-2025', size);
  expect(`${(await storeLargeFile(put, 'unixfs-v1-2025', size)).cid}`).toBe(`${old.cid}`);
  expect(await mendedDagOf(old.cid, load)).toBeNull();
});

/** Each size of 5 bytes that ends at one of these places, as the faulty encoder wrote it. */
function spoiled(block: Uint8Array, size: number, garbage: string, places: number[]): Buffer {
  const copy = Buffer.from(block);
  for (const at of places) copy.set([size % 256, ...Buffer.from(garbage, 'hex')], at);
  return copy;
}

const ownSizeAt = (block: Uint8Array): number =>
  block.length - (decode(block).Data?.length ?? 0) + 3;

// Some of these decode without an error: as nothing, as more sizes, as data, or as another size.
const garbages = ['00000000', 'ffffffff', '20012001', '12024142', '80808001', '08010801'];

test.each(garbages)('the uninitialised bytes %s change nothing', async (garbage) => {
  for (const size of [2 ** 31 + 1, 2 ** 31 + 200]) {
    const { put, load } = createBlocks();
    const { cid } = await storeLargeFile(put, 'unixfs-v1-2025', size);
    const right = await load(cid);
    const wrong = spoiled(right, size, garbage, [ownSizeAt(right)]);
    expect(Buffer.from(await mendSizes(cid, wrong, load))).toEqual(Buffer.from(right));

    const children = decode(right).Links.map(({ Hash }, i) => ({
      cid: Hash,
      bytes: Math.min(2 ** 30, size - i * 2 ** 30),
    }));
    await checkFileNode(right, { cid, bytes: size }, children);
    const checked = checkFileNode(wrong, { cid, bytes: size }, children);
    await expect(checked).rejects.toMatchObject({ code: 'internal' });
  }
});

test.each(garbages)('a node with one child of such a size is mended: %s', async (garbage) => {
  const { put, load } = createBlocks();
  const size = 2 ** 31 + 200;
  const child = await storeLargeFile(put, 'unixfs-v1-2025', size);
  const full: FileNode = { ...child, bytes: 2 ** 32 };
  const shape = { ...fileShapes['unixfs-v1-2025'], linksMax: 2 };
  const root = await storeAbove(put, shape, ReadableStream.from([full, full, child]));
  const cid = decode(await load(root.cid)).Links[1]?.Hash as CID;
  const right = await load(cid);
  expect(await mendSizes(cid, right, load)).toBe(right);
  const wrong = spoiled(right, size, garbage, [ownSizeAt(right), right.length - 5]);
  const below = await load(child.cid);
  const wrongBelow = spoiled(below, size, garbage, [ownSizeAt(below)]);
  expect(Buffer.from(await mendSizes(cid, wrong, async () => wrongBelow))).toEqual(
    Buffer.from(right),
  );
});

test.each([
  ['flat', 0],
  ['sharded', 1000],
])('a %s folder above a malformed file mends to a new add', async (_, more) => {
  const { put, load } = createBlocks();
  const small = await storeLargeFile(put, 'unixfs-v1-2025', 100);
  async function treeOf(file: TreeNode): Promise<CID> {
    const others = Array.from(
      { length: more },
      (_, i) => [`${'n'.repeat(250)}${i}`, small] as const,
    );
    const inner = new Map([['disk.img', file], ['\ufeffsame', file], ...others]);
    const top = new Map([['images', await importFolderNode(put, inner)]]).set('small', small);
    return (await importFolderNode(put, top)).cid;
  }
  const old = await treeOf(await storeAsReleased(put, 'unixfs-v1-2025', 2 ** 31));
  const mended = await mendedDagOf(old, load);
  const added = await treeOf(await storeLargeFile(put, 'unixfs-v1-2025', 2 ** 31));
  expect(`${mended?.root}`).toBe(`${added}`);
  expect(mended?.paths).toEqual([expect.stringMatching(/^images\/(disk\.img|\ufeffsame)$/)]);
  for (const { cid, bytes } of mended?.blocks ?? [])
    expect(Buffer.from(bytes)).toEqual(Buffer.from(await load(cid)));
});

test('a node that is wrong in another way stays refused', async () => {
  const { put, load } = createBlocks();
  const right = await load((await storeLargeFile(put, 'unixfs-v1-2025', 2 ** 31)).cid);
  const wrong = spoiled(right, 2 ** 31, 'ffffffff', [ownSizeAt(right)]);
  const node = decode(wrong);
  const cut = encode({ ...node, Links: node.Links.slice(1) });
  const cid = CID.createV1(dagPbCode, await sha256.digest(cut));
  expect(await mendSizes(cid, cut, load)).toBe(cut);
  await expect(loadEntry(cid, async () => cut)).rejects.toMatchObject({ name: 'NotUnixFSError' });
});
