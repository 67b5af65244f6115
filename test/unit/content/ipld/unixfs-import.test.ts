/** Folders out of files, in whatever order their entries come, and of any size. */

import { text } from 'node:stream/consumers';
import { type ImportCandidate, importer } from 'ipfs-unixfs-importer';
import type { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import type { AddEntry } from '#content/api.ts';
import type { VerifiedBlocks } from '#content/copies/verified-blocks.ts';
import { type BlockKey, blockKey, cidText } from '#content/ipld/cid-text.ts';
import type { PutBlock } from '#content/ipld/file-nodes.ts';
import { importUnixfs } from '#content/ipld/unixfs-import.ts';
import { createSharedByReads, listTree, readFile } from '#content/reads.ts';
import type { BlockStore } from '#content/stores/block-store.ts';
import type { BlockExchange } from '#content/transfer/block-exchange.ts';
import { listingOf } from '../../../conformance/content.ts';

async function* one(text: string): AsyncGenerator<Uint8Array> {
  yield Buffer.from(text);
}

/** Paths that end with a slash are folders; the others hold their own path. */
async function* entriesOf(paths: readonly string[]): AsyncGenerator<AddEntry> {
  for (const path of paths)
    yield path.endsWith('/')
      ? { path: path.slice(0, -1), content: null }
      : { path, content: one(path) };
}

async function stored(paths: readonly string[]) {
  const blocks = new Map<BlockKey, Uint8Array>();
  const verifiedBlocks = {
    read: async (key: BlockKey) => blocks.get(key) ?? null,
  } as unknown as VerifiedBlocks;
  const put: PutBlock = async (cid, block) => void blocks.set(blockKey(cid), block);
  const { root } = await importUnixfs(put, entriesOf(paths), () => undefined);
  const bytesOf = (key: BlockKey): number | null => blocks.get(key)?.length ?? null;
  const store = { has: () => true, bytesOf } as unknown as BlockStore;
  const exchange = {} as BlockExchange;
  const deps = { verifiedBlocks, store, exchange, ...createSharedByReads() };
  const options = { timeoutMs: 60_000, signal: new AbortController().signal };
  const listed = await listingOf((onPage) =>
    listTree(deps, { cid: cidText(root), path: '' }, options, onPage),
  );
  const largest = Math.max(...[...blocks.values()].map((block) => block.length));
  const read = (cid: string, path: string) => text(readFile(deps, { cid, path }, options));
  return { root, largest, listed, read, found: listed.map(({ path }) => path).sort() };
}

const many = (count: number, name: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => name(i));

test.each([
  ['flat', 0],
  ['sharded', 1000],
])('a %s folder keeps every name, and reads a file by path or by its CID', async (_, more) => {
  const names = ['\ufeffa', 'a', 'end\\/b\\', '\ufeff/\ufeff', 'a\\x2db', 'caf\ufffd'];
  const paths = [...names, ...many(more, (i) => `${'n'.repeat(250)}${i}`)];
  const { root, listed, read } = await stored(paths.map((path) => `top/${path}`));
  for (const name of names) {
    expect(await read(cidText(root), name)).toBe(`top/${name}`);
    const { cid = '' } = listed.find(({ path }) => path === name) ?? {};
    expect(await read(cid, '')).toBe(`top/${name}`);
  }
  for (const path of ['absent', 'a/below'])
    await expect(read(cidText(root), path)).rejects.toMatchObject({ code: 'not-found' });
});

test('a folder that comes after its files keeps them', async () => {
  const { found } = await stored([...many(20, (i) => `d/${i}`), 'd/', 'e/f/', 'e/']);
  expect(found).toEqual([...many(20, (i) => `d/${i}`), 'd', 'e', 'e/f'].sort());
});

test('a folder that grows on after the one around it was sharded loses nothing', async () => {
  const names = many(5000, (i) => `f/a-name-of-some-length-${i}`);
  const { found, largest } = await stored(['f/s/1', ...names, 'f/s/2']);
  expect(found).toEqual(['s', 's/1', 's/2', ...names.map((name) => name.slice(2))].sort());
  expect(largest).toBeLessThan(300_000);
});

test('a folder of very many folders is sharded as one of files is', async () => {
  const { found, largest } = await stored(many(3000, (i) => `f/${'n'.repeat(100)}${i}/x`));
  expect(found).toHaveLength(6000);
  expect(largest).toBeLessThan(300_000);
});

test('where the importer loses nothing both make the same CID', async () => {
  const paths = ['r/a/1', 'r/a/2', 'r/b/c/3', 'r/4', 'r/b/5', 'r/zz/', 's'];
  const source = paths.map(
    (path): ImportCandidate =>
      path.endsWith('/') ? { path: path.slice(0, -1) } : { path, content: one(path) },
  );
  const put = async (cid: CID): Promise<CID> => cid;
  const target = { put } as unknown as Parameters<typeof importer>[1];
  const options = { profile: 'unixfs-v1-2025', wrapWithDirectory: true } as const;
  let last: CID | null = null;
  for await (const made of importer(source, target, options)) last = made.cid;
  expect(cidText((await stored(paths)).root)).toBe(String(last));
});
