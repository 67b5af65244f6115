import { Readable } from 'node:stream';
import type { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { attributesOfEntry } from '#content/ipld/attributes.ts';
import { sizeOf } from '#content/ipld/file-bytes.ts';
import { joinFiles } from '#content/ipld/objects/joined-file.ts';
import { decodeEntryNode, encodeObjectNode } from '#content/ipld/objects/object-node.ts';
import { loadEntry } from '#content/ipld/resolve-path.ts';
import { importUnixfs } from '#content/ipld/unixfs-import.ts';
import { createBucketTree, leaf } from './bucket-tree.ts';

const info = { etag: '0'.repeat(32), headers: { 'x-amz-meta-a': 'b' } };

test.each([0, 1, 2 ** 31, 2 ** 32 + 1])('an object of %d bytes is a UnixFS file', async (bytes) => {
  const facts = { bytes, modifiedAtMs: 1_700_000_000_250, info };
  const { cid, block } = encodeObjectNode(leaf, facts);
  const entry = await loadEntry(cid, async () => block);
  expect([entry.type, sizeOf(entry)]).toEqual(['file', bytes]);
  expect(attributesOfEntry(entry)).toEqual({ mtime: '1700000000.25' });
  expect(decodeEntryNode(block)).toMatchObject({ type: 'object', ...facts });
});

test('the encoding of an object is fixed', () => {
  const { block } = encodeObjectNode(leaf, { bytes: 1, modifiedAtMs: 1500, info });
  const data = `080218012001 42070801150065cd1d c23e4a${Buffer.from(JSON.stringify(info)).toString('hex')}`;
  expect(Buffer.from(block).toString('hex').endsWith(data.replaceAll(' ', ''))).toBe(true);
});

test('a folder keeps its metadata as it becomes sharded and flat again', async () => {
  const { change, put, remove, find, list } = createBucketTree();
  const { headers } = info;
  const mark = { type: 'mark-folder', path: 'd', mtime: '1', headers } as const;
  const empty = await change(mark);
  // Their links take more than a flat folder's 256 KiB.
  const keys = Array.from({ length: 1000 }, (_, n) => `d/${n}`.padEnd(250, 'x'));
  await change(...keys.map(put));
  const sharded = await change(put('d/more'));
  expect((await find('d/'))?.info?.headers).toEqual(headers);
  expect((await list({ limit: 2000 })).objects).toHaveLength(1002);
  expect(await change({ ...mark, mtime: '2', keepsMtime: true, expectedHeaders: headers })).toBe(
    sharded,
  );
  expect(await change(...keys.map(remove), remove('d/more'))).toBe(empty);
});

test('a node whose extra field is not valid is a plain file', () => {
  const forged = { etag: '"><script>', headers: {} };
  const { block } = encodeObjectNode(leaf, { bytes: 1, modifiedAtMs: 0, info: forged });
  expect(decodeEntryNode(block)).toEqual({ type: 'file', modifiedAtMs: 0 });
});

test.each([[[2 * 2 ** 20, 2 ** 20, 5]], [[2 ** 20, 0]], [[0]]])(
  'joined parts of %j bytes are the file that an add builds',
  async (sizes) => {
    const blocks = new Map<string, Uint8Array>();
    async function add(path: string, content: Buffer): Promise<CID> {
      const put = async (cid: CID, bytes: Uint8Array) => void blocks.set(`${cid}`, bytes);
      const entries = Readable.from([{ path, content: Readable.from([content]) }]);
      return (await importUnixfs(put, entries, () => undefined)).root;
    }
    const parts = sizes.map((size, at) => Buffer.alloc(size, at));
    const roots = await Promise.all(parts.map((part) => add('part/only', part)));
    const joined = await joinFiles(roots, () => async (cid) => blocks.get(`${cid}`) as Uint8Array);
    expect(`${joined.cid}`).toBe(`${await add('whole', Buffer.concat(parts))}`);
  },
);
