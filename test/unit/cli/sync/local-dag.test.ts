/** Which files a sync reads, and what it does when they change meanwhile. */
import {
  chmodSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { localTreeOf } from '#cli/local-tree.ts';
import { deltaCar } from '#cli/sync/delta.ts';
import { emptyCache, readCache, writeCache } from '#cli/sync/file-cache.ts';
import { localDagOf } from '#cli/sync/local-dag.ts';
import { scratchHome } from '../command-line.ts';

function setUp() {
  const { home, write } = scratchHome();
  const folder = join(home, 'site');
  const cacheFile = join(home, 'cache.json');
  const list = async (listedMs = Infinity) => ({
    folder,
    tree: await localTreeOf(folder),
    listedMs,
  });
  async function hash(listedMs?: number) {
    const dag = await localDagOf(await list(listedMs), await readCache(cacheFile), () => undefined);
    await writeCache(cacheFile, dag.cache);
    return dag;
  }
  write('site/b.txt');
  return { write, hash, cacheFile, file: write('site/a.txt', 'one') };
}

test('a file is read again only if it may have changed', async () => {
  const { write, hash, file } = setUp();
  const first = await hash(statSync(file).ctimeMs);
  expect([first.filesRead, (await hash()).filesRead]).toEqual([2, 2]);
  const cached = await hash();
  expect([cached.filesRead, `${cached.root}`]).toEqual([0, `${first.root}`]);
  const { atime, mtime } = statSync(file);
  utimesSync(write('site/a.txt', 'two'), atime, mtime);
  const changed = await hash();
  expect([changed.filesRead, changed.root.equals(first.root)]).toEqual([1, false]);
  write('cache.json', '[["cut');
  expect((await hash()).filesRead).toBe(2);
});

test('the cache remembers which files hold a secret', async () => {
  const { write, hash } = setUp();
  write('site/b.txt', '/key/swarm/psk/1.0.0/');
  await hash();
  const { filesRead, secrets } = await hash();
  expect([filesRead, [...secrets.keys()]]).toEqual([0, ['b.txt']]);
});

test('a file that changes between hashing and sending fails the upload', async () => {
  const { write, hash } = setUp();
  const dag = await hash();
  write('site/a.txt', 'other');
  await expect(buffer(deltaCar(dag, new Set(), () => undefined))).rejects.toThrow('a.txt changed');
});

test('a cache with one wrong bit is not used', async () => {
  const { write, hash, cacheFile } = setUp();
  await hash();
  write(
    'cache.json',
    readFileSync(cacheFile).map((byte, at) => (at === 80 ? byte ^ 1 : byte)),
  );
  expect((await hash()).filesRead).toBe(2);
});

test.each([false, true])('with preserve=%s, no change gets a cached folder', async (preserve) => {
  const { home: folder, write } = scratchHome();
  const at = (path: string): string => join(folder, path);
  let cache = emptyCache;
  for (const change of [
    () => ['d/e/a', 'd/b', 'rests/c'].map((path) => write(path)),
    () => write('d/e/a', 'longer'),
    () => renameSync(at('d/e/a'), at('d/e/z')),
    () => renameSync(at('d/e'), at('d/f')),
    () => mkdirSync(at('d/f/empty')),
    () => chmodSync(at('d/b'), 0o700),
    () => chmodSync(at('d/f'), 0o700),
    () => utimesSync(at('d/f'), 1, 1),
    () => symlinkSync('b', at('d/link')),
    () => rmSync(at('d/b')),
  ]) {
    change();
    const listing = { folder, tree: await localTreeOf(folder, { preserve }), listedMs: Infinity };
    const cached = await localDagOf(listing, cache, () => undefined);
    const fresh = await localDagOf(listing, emptyCache, () => undefined);
    expect([cached.root, cached.folderBlocks]).toEqual([fresh.root, fresh.folderBlocks]);
    // The first is the folder that rests.
    if (cache !== emptyCache) expect(cached.cache.folders[0]?.[1]).toBe(cache.folders[0]?.[1]);
    cache = cached.cache;
  }
});
