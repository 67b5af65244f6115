/** Which paths a lost block is reported under, on a real store. */

import { join } from 'node:path';
import { Readable } from 'node:stream';
import { decode } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { afterAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { findDefect } from '#base/system/sqlite-defect.ts';
import { resolvePath } from '#content/ipld/resolve-path.ts';
import { contradictions } from '#content/stores/content-schema.ts';
import { bytesOf } from '../../conformance/content.ts';
import { checkHoles } from '../../conformance/holes.ts';
import { embeddedBlocks } from '../../e2e/stored-blocks.ts';
import { createEnginePlace } from './engine-fixture.ts';

const place = await createEnginePlace();
afterAll(() => place.close());

async function storeOf(name: string, files: Record<string, string | Uint8Array>) {
  const { engine, dir } = await place.openHere(name);
  const entries = Object.entries(files).map(([path, bytes]) => ({
    path: `top/${path}`,
    content: Readable.from([Buffer.from(bytes)]),
  }));
  const { cid } = await engine.add(Readable.from(entries), () => undefined);
  const load = (block: CID) => engine.block({ cid: `${block}`, root: cid });
  return {
    at: (...names: string[]) => resolvePath(CID.parse(cid), names, load),
    linksOf: async (block: CID) => decode(await load(block)).Links,
    lost: (withinMs = 60_000) => engine.lostPaths(cid, withinMs),
    verify: () => engine.verify(cid),
    /** The store does not learn of this damage. */
    rot: (block: CID) => embeddedBlocks(dir).overwrite(block, 'rotten'),
    async damage(...blocks: CID[]): Promise<void> {
      for (const block of blocks) {
        embeddedBlocks(dir).overwrite(block, 'rotten');
        await expect(load(block)).rejects.toThrow('no provider has');
      }
    },
  };
}

test('a lost leaf names each file that has it, and a lost folder only itself', async () => {
  const files = { a: 'twin', 'b/c': 'twin', 'd/e': 'e', intact: 'i', large: bytesOf(1, 3e6) };
  const { at, linksOf, damage, lost } = await storeOf('flat', files);
  expect(await lost()).toMatchObject({ paths: [], isComplete: true });
  const leaf = present((await linksOf(await at('large')))[1], 'a leaf').Hash;
  const holes = [await at('a'), await at('d'), await at('large')].map(String).sort();
  await damage(await at('a'), await at('d'), leaf);
  expect(await lost()).toMatchObject({ holes });
  expect(await lost()).toMatchObject({ paths: ['/a', '/b/c', '/d', '/large'], isComplete: true });
  await damage(await at());
  expect(await lost()).toMatchObject({ paths: ['/'], isComplete: true });
});

test('verifying a copy with known damage finds the rest of its damage', async () => {
  const files = { a: 'a', 'deep/b': 'b', intact: 'i', large: bytesOf(2, 3e6) };
  const { at, linksOf, rot, damage, verify, lost } = await storeOf('rotting', files);
  rot(await at('deep', 'b'));
  rot(present((await linksOf(await at('large')))[1], 'a leaf').Hash);
  await damage(await at('a'));
  await expect(verify()).rejects.toMatchObject({ code: 'damaged' });
  expect(await lost()).toMatchObject({ paths: ['/a', '/deep/b', '/large'], isComplete: true });
});

test('in a sharded folder, the search is bounded in count and time', async () => {
  const names = Array.from({ length: 1200 }, (_, at) => `${at}`.padEnd(200, 'x'));
  const files = Object.fromEntries(names.map((name) => [`many/${name}`, 'twin']));
  const { at, linksOf, damage, lost } = await storeOf('sharded', { ...files, 'many/one': 'one' });
  await damage(await at('many', 'one'));
  expect(await lost()).toMatchObject({ paths: ['/many/one'], isComplete: true });

  await damage(await at('many', names[0] ?? ''));
  const { paths, isComplete } = await lost();
  expect([paths.length > 400, paths.length <= 1000, isComplete]).toEqual([true, true, false]);
  expect((await lost(0)).paths.length).toBeLessThan(paths.length);

  const shards = (await linksOf(await at('many'))).filter(({ Name }) => Name?.length === 2);
  await damage(present(shards[3], 'an inner shard').Hash);
  expect(await lost()).toMatchObject({ paths: ['/many'], isComplete: true });
});

test('a state is stored around its holes, and becomes whole once they are filled', async () => {
  const { engine, dir } = await place.openHere('holes');
  const { read, remove } = embeddedBlocks(dir);
  function has(cid: string): boolean {
    expect(findDefect({ path: join(dir, 'content.sqlite'), contradictions })).toBeNull();
    return read(CID.parse(cid)) !== null;
  }
  await checkHoles(engine, { has, remove: (cid) => remove(CID.parse(cid)) });
  expect(await engine.usage()).toMatchObject({ blocks: 0 });
});
