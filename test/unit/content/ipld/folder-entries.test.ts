/** Reading a sharded folder in pages. */
import { exporter } from 'ipfs-unixfs-exporter';
import { importer } from 'ipfs-unixfs-importer';
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import {
  childrenAfter,
  childrenOf,
  type Directory,
  sourceOf,
} from '#content/ipld/folder-entries.ts';

const pageSize = 7;

test('pages of a sharded folder hold each entry once, and read only their own shards', async () => {
  const blocks = new Map<string, Uint8Array>();
  const store = { put: (cid: object, bytes: Uint8Array) => blocks.set(String(cid), bytes) && cid };
  const files = Array.from({ length: 120 }, (_, n) => ({
    path: `a/${n}`,
    content: Buffer.from('a'),
  }));
  const options = { shardSplitThresholdBytes: 1, shardFanoutBits: 4 };
  const made = await Array.fromAsync(importer(files, store as never, options));
  let loads = 0;
  const source = sourceOf(async (cid) => {
    loads += 1;
    return present(blocks.get(String(cid)), 'a block');
  });
  const folder = (await exporter(String(made.at(-1)?.cid), source)) as Directory;
  loads = 0;
  const all = (await Array.fromAsync(childrenOf(folder, source))).map(({ name }) => name);
  const loadsOfAll = loads;

  async function pageAt(offset: number, starts: number[]): Promise<string[]> {
    const names: string[] = [];
    for await (const { name } of childrenAfter(folder, source, offset, starts))
      if (names.push(name) === pageSize) break;
    return names;
  }
  const starts: number[] = [];
  for (let offset = 0; offset <= all.length + 1; offset++)
    expect(await pageAt(offset, starts)).toEqual(all.slice(offset, offset + pageSize));
  expect(await pageAt(50, starts)).toEqual(all.slice(50, 50 + pageSize));
  expect(await pageAt(50, [])).toEqual(all.slice(50, 50 + pageSize));
  loads = 0;
  await pageAt(all.length - 1, starts);
  expect(loads).toBeLessThan(loadsOfAll / 4);
});
