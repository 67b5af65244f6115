/** The work and the memory of a read are bounded, whatever the shape of its DAG. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { present } from '#base/assert.ts';
import type { Span } from '#content/api.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { createReadMemory } from '#content/ipld/read-memory.ts';
import { carStream } from '#content/ipld/scoped-car.ts';
import { createSharedByReads, listTree, type ReadDeps, readFile } from '#content/reads.ts';
import { listingOf, readAll } from '../../conformance/content.ts';
import { type Block, fileBlock, folderBlock, rawBlock, shardBlock, stacked } from './dag-blocks.ts';

const leaf = rawBlock('x');

/** Reads a DAG in memory, and fails a read that loads more than `loadsMax` blocks. */
function open(blocks: readonly [Block, ...Block[]], loadsMax: number) {
  const byKey = new Map(blocks.map(({ cid, bytes }) => [blockKey(cid), bytes]));
  const abort = new AbortController();
  let loads = 0;
  const read = async (key: string): Promise<Uint8Array> => {
    loads += 1;
    if (loads > loadsMax) throw new Error(`more than ${loadsMax} blocks were loaded`);
    return present(byKey.get(key), 'the block');
  };
  const store = { bytesOf: (key: string) => byKey.get(key)?.length ?? null };
  const deps = { ...createSharedByReads(), store, verifiedBlocks: { read } } as unknown as ReadDeps;
  const target = blocks[0].cid;
  const where = { cid: `${target}`, path: '' };
  const options = { timeoutMs: 1000, signal: abort.signal };
  return {
    abort,
    loads: () => loads,
    ls: () => listingOf((onPage) => listTree(deps, where, options, onPage)),
    cat: (span?: Span) => readFile(deps, { ...where, span }, options),
    car: (bytes: [number, number]) =>
      carStream(
        (cid) => read(blockKey(cid)),
        { target, proof: [] },
        { scope: 'entity', bytes, hasDuplicates: false },
        createReadMemory().share(),
      ),
  };
}

const doubled = (levels: number) =>
  stacked(leaf, levels, (below) => folderBlock({ a: below, b: below }));
const named = (count: number): Record<string, Block> =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`${i}`, leaf]));

describe('a listing', () => {
  test('has a folder under every name that links it', async () => {
    const paths = (await open(doubled(2), 10).ls()).map(({ path, type }) => `${type} ${path}`);
    expect(paths).toEqual(
      ['a', 'b'].flatMap((top) => [`directory ${top}`, `file ${top}/a`, `file ${top}/b`]),
    );
  });

  test('of many entries is complete', async () => {
    expect(await open(doubled(15), 100).ls()).toHaveLength(2 ** 16 - 2);
  });

  const longNames = (bottom: Block, levels: number): [Block, ...Block[]] => [
    ...stacked(bottom, levels, (below) => folderBlock({ ['n'.repeat(255)]: below })),
    leaf,
  ];
  const emptyShards = stacked(shardBlock({}), 40, (below) =>
    shardBlock({ '00': below, '01': below }),
  );
  test.each([
    ['folders that each link the next twice', () => doubled(40), '1000000 entries'],
    ['long paths', () => longNames(folderBlock(named(300)), 400), 'path of more than 4096'],
    ['many long paths', () => longNames(folderBlock(named(20_000)), 15), 'characters in all'],
    ['a shard that occurs twice', () => emptyShards, 'occurs twice'],
  ])('of %s is refused after a few loads for each block', async (_, make, why) => {
    const blocks = make();
    await expect(open(blocks, 4 * blocks.length).ls()).rejects.toThrow(why);
  });

  test('lets other work run, and ends when its reader leaves', async () => {
    const { ls, abort, loads } = open(
      stacked(leaf, 2000, (a) => folderBlock({ a })),
      Infinity,
    );
    setImmediate(() => abort.abort());
    await expect(ls()).rejects.toThrow();
    await new Promise(setImmediate);
    expect(loads()).toBeLessThan(2000);
  });
});

test.each([
  [0, Infinity],
  [1, 2 ** 40 - 2],
])('the CAR of bytes %d to %d of a file of repeated blocks has each once', async (first, last) => {
  const blocks = stacked(leaf, 40, (below, level) => fileBlock([below, below], 2 ** level));
  const car = await readAll(open(blocks, 8 * blocks.length).car([first, last]));
  for (const { cid, bytes } of blocks) {
    const section = Buffer.concat([cid.bytes, bytes]);
    expect(car.includes(section)).toBe(true);
    expect(car.indexOf(section)).toBe(car.lastIndexOf(section));
  }
});

test('a file that needs many blocks for each byte is refused', async () => {
  const chain = stacked(leaf, 200, (below) => fileBlock([below], 1));
  const blocks: [Block, ...Block[]] = [fileBlock(Array(1000).fill(chain[0]), 1), ...chain];
  await expect(readAll(open(blocks, 25_000).cat())).rejects.toMatchObject({ code: 'too-large' });
});

test('stalled readers share one budget for reading ahead, and others still finish', async () => {
  const { cat, loads } = open([fileBlock(Array(20).fill(leaf), 1), leaf], Infinity);
  async function stall(count: number) {
    const before = loads();
    const readers = Array.from({ length: count }, cat);
    for (const reader of readers) await reader.next();
    await new Promise(setImmediate);
    // Each needs the root and the first leaf.
    return { readers, ahead: loads() - before - 2 * count };
  }
  const { readers, ahead } = await stall(100);
  expect(ahead).toBeLessThanOrEqual(32);
  expect(await readAll(cat())).toHaveLength(20);
  for (const reader of readers) await reader.return(undefined);
  expect((await stall(1)).ahead).toBe(12);
});

test('a slow reader stops reading ahead, until it is fast again', async () => {
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const { cat, loads } = open([fileBlock(Array(40).fill(leaf), 1), leaf], Infinity);
  const reader = cat();
  let taken = 0;
  async function aheadAfter(pieces: number, eachMs: number): Promise<number> {
    for (const end = taken + pieces; taken < end; taken++) {
      clock.mockReturnValue(performance.now() + eachMs);
      await reader.next();
    }
    await new Promise(setImmediate);
    return loads() - 1 - taken;
  }
  expect(await aheadAfter(15, 10_000)).toBe(0);
  expect(await aheadAfter(5, 0)).toBe(12);
});

test('the pieces of a file can be handed over, although its blocks are shared', async () => {
  const text = 'x'.repeat(200_000);
  const big = rawBlock(text);
  const pieces: string[] = [];
  for await (const piece of open([fileBlock([big, big], text.length), big], 3).cat()) {
    const moved = structuredClone(piece, { transfer: [piece.buffer as ArrayBuffer] });
    pieces.push(Buffer.from(moved).toString());
  }
  expect(pieces).toEqual([text, text]);
  expect(big.bytes).toHaveLength(text.length);
});

test('in a crowd a read holds half a block, and yields the same bytes', async () => {
  const size = 2 ** 20;
  const text = Buffer.alloc(size, 'abcdefg').toString();
  const big = rawBlock(text);
  const { cat } = open([fileBlock([big, big, big], size), big], Infinity);
  async function largestBufferOf(offset: number, length: number): Promise<number> {
    const pieces = await Array.fromAsync(cat({ offset, length }));
    const wanted = text.repeat(3).slice(offset, offset + length);
    expect(Buffer.concat(pieces).equals(Buffer.from(wanted))).toBe(true);
    return Math.max(...pieces.map(({ buffer }) => buffer.byteLength));
  }
  const crowd = Array.from({ length: 64 }, () => cat());
  for (const reader of crowd) await reader.next();
  expect(await largestBufferOf(0, 3 * size)).toBe(size / 2);
  expect(await largestBufferOf(5, 2.5 * size)).toBe(size / 2);
  expect(await largestBufferOf(size - 1, size + 2)).toBe(size / 2);
  await crowd[0]?.return(undefined);
  expect(await largestBufferOf(0, 3 * size)).toBe(size);
});
