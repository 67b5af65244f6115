/** Pages of a folder by name and size, and the blocks that they read. */
import { importer } from 'ipfs-unixfs-importer';
import type { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { FolderOrder } from '#content/api.ts';
import { createSortedFolders } from '#content/ipld/sorted-folders.ts';
import { type Block, folderBlock, rawBlock, shardBlock, stacked } from '../dag-blocks.ts';

function setUp() {
  const blocks = new Map<string, Uint8Array>();
  const folders = createSortedFolders();
  const loaded: string[] = [];

  async function load(cid: CID): Promise<Uint8Array> {
    loaded.push(`${cid}`);
    return blocks.get(`${cid.toV1()}`) ?? Promise.reject(new AgentError('not-found', `no ${cid}`));
  }

  async function store(files: Record<string, string>, options = {}): Promise<CID> {
    const entries = Object.entries(files).map(([path, text]) => ({
      path,
      content: Buffer.from(text),
    }));
    const put = async (cid: CID, bytes: Uint8Array) => blocks.set(`${cid.toV1()}`, bytes);
    const how = { wrapWithDirectory: true, shardSplitThresholdBytes: 1000, ...options };
    return (await Array.fromAsync(importer(entries, { put } as never, how))).at(-1)?.cid as CID;
  }

  function keep([root, ...rest]: [Block, ...Block[]]): CID {
    for (const { cid, bytes } of [root, ...rest]) blocks.set(`${cid}`, bytes);
    return root.cid;
  }

  function page(cid: CID, order: Partial<FolderOrder> = {}) {
    const all = { sort: 'name', descending: false, offset: 0, limit: 1000, ...order } as const;
    return folders.page(cid, all, { load }, new AbortController().signal);
  }

  const names = async (...asked: Parameters<typeof page>): Promise<string[]> =>
    (await page(...asked)).entries.map(({ name }) => name);
  return { store, keep, page, names, loaded };
}

const numbered = Array.from({ length: 700 }, (_, n) => `IMG_${n}.jpg`);
const files = Object.fromEntries(numbered.map((name, n) => [name, 'x'.repeat(n % 7)]));

test('names sort by their numbers, whatever their case and accents', async () => {
  const { store, names } = setUp();
  const sorted = [
    '1',
    '02',
    '2',
    '10',
    '9'.repeat(30),
    'a',
    'Ähre',
    'B',
    'b',
    'v1.9',
    'v1.10',
    '猫',
  ];
  expect(await names(await store(Object.fromEntries(sorted.map((name) => [name, '']))))).toEqual(
    sorted,
  );
});

test('the pages of a sharded folder have each entry once, in every order', async () => {
  const { store, names, page } = setUp();
  const cid = await store(files);
  const bySize = (sign: number): string[] =>
    numbered.toSorted((a, b) => sign * ((files[a]?.length ?? 0) - (files[b]?.length ?? 0)));
  for (const [order, expected] of [
    [{}, numbered],
    [{ descending: true }, numbered.toReversed()],
    [{ sort: 'size' }, bySize(1)],
    [{ sort: 'size', descending: true }, bySize(-1)],
    [{ sort: 'usage', descending: true }, bySize(-1)],
  ] as const) {
    const found: string[] = [];
    for (const offset of [0, 300, 600, 900])
      found.push(...(await names(cid, { ...order, offset, limit: 300 })));
    expect(found).toEqual(expected);
  }
  expect(await page(cid, { sort: 'usage', limit: 1 })).toMatchObject({ total: 700, bytes: 2100 });
});

test('after an edit only the changed blocks are read', async () => {
  const { store, names, loaded } = setUp();
  await names(await store(files));
  expect(loaded.splice(0).length).toBeGreaterThan(100);
  const edited = await store({ ...files, 'IMG_0a.jpg': 'new' });
  expect(await names(edited, { limit: 2 })).toEqual(['IMG_0.jpg', 'IMG_0a.jpg']);
  expect(loaded.length).toBeLessThanOrEqual(3);
});

test('sizes are those of the files, not of their blocks', async () => {
  const { store, page } = setUp();
  const cid = await store({ 'a/1': 'xx', 'a/b/2': 'xx', c: 'xxx' }, { rawLeaves: false });
  expect(await page(cid, { sort: 'usage' })).toMatchObject({
    entries: [
      { name: 'c', bytes: 3 },
      { name: 'a', bytes: 4 },
    ],
    bytes: 7,
  });
});

test('a folder that is broken, or unfolds to too much, is refused', async () => {
  const { keep, page } = setUp();
  const leaf = rawBlock('leaf');
  const bottom = shardBlock({ '00file': leaf });
  const twice = keep(stacked(bottom, 40, (below) => shardBlock({ '00': below, '01': below })));
  await expect(page(twice)).rejects.toThrow('it occurs twice');
  for (const inner of [leaf, folderBlock({})])
    await expect(page(keep([shardBlock({ '00': inner }), inner]))).rejects.toThrow('valid shard');
  await expect(page(keep([leaf]))).rejects.toThrow('is no folder');
  const usage = { sort: 'usage' } as const;
  const doubled = keep(stacked(leaf, 60, (below) => folderBlock({ a: below, b: below })));
  await expect(page(doubled, usage)).rejects.toThrow('more than 2^53 bytes');
  const deep = keep(stacked(leaf, 300, (below) => folderBlock({ a: below })));
  await expect(page(deep, usage)).rejects.toThrow('256 levels');
});
