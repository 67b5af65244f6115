/** How much of a file is read, for readers of every pace. */
import { importFile } from 'ipfs-unixfs-importer';
import { fixedSize } from 'ipfs-unixfs-importer/chunker';
import { balanced } from 'ipfs-unixfs-importer/layout';
import type { CID } from 'multiformats/cid';
import { afterEach, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { VerifiedBlocks } from '#content/copies/verified-blocks.ts';
import { type BlockKey, blockKey, cidText } from '#content/ipld/cid-text.ts';
import { createSharedByReads, readFile } from '#content/reads.ts';
import type { BlockStore } from '#content/stores/block-store.ts';
import type { BlockExchange } from '#content/transfer/block-exchange.ts';
import { bytesOf, readAll } from '../../conformance/content.ts';

/**
 * A file of 200 leaves below ten nodes below the root, and what is read of it. With `lineMs` it is
 * elsewhere, and its blocks come one after the other, each after so long.
 */
async function openFile(lineMs: number | null = null) {
  const bytes = bytesOf(1, 20_000);
  const blocks = new Map<BlockKey, Uint8Array>();
  const put = async (cid: CID, block: Uint8Array): Promise<CID> => {
    blocks.set(blockKey(cid), block);
    return cid;
  };
  const content = (async function* () {
    yield bytes;
  })();
  const made = await importFile(
    { content },
    { put } as unknown as Parameters<typeof importFile>[1],
    {
      chunker: fixedSize({ chunkSize: 100 }),
      layout: balanced({ maxChildrenPerNode: 20 }),
      rawLeaves: true,
      cidVersion: 1,
    },
  );
  const reads: BlockKey[] = [];
  const verifiedBlocks = {
    read: async (key: BlockKey) => {
      reads.push(key);
      return lineMs === null ? (blocks.get(key) ?? null) : null;
    },
  } as VerifiedBlocks;
  let line = Promise.resolve();
  const exchange = {
    lookup: async () => ({ peers: new Set<string>() }),
    fetch: async (_: unknown, cid: CID) => {
      if (lineMs === null) throw new AgentError('unavailable', 'nobody has it');
      line = line.then(() => new Promise((resolve) => setTimeout(resolve, lineMs)));
      await line;
      return blocks.get(blockKey(cid));
    },
  } as unknown as BlockExchange;
  const store = { has: () => true } as unknown as BlockStore;
  const deps = { store, verifiedBlocks, exchange, ...createSharedByReads() };
  const options = { timeoutMs: 10_000, signal: new AbortController().signal };
  const read = (span?: { offset: number; length: number }) =>
    readFile(deps, { cid: cidText(made.cid), path: '', span }, options);
  return { bytes, blocks, reads, read };
}

afterEach(() => vi.useRealTimers());

/** All that goes on by itself has gone on. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 200; turn++) await new Promise(setImmediate);
}

test('a few blocks are read ahead of a reader that waits, and none after it has gone', async () => {
  const { reads, read } = await openFile();
  const reading = read();
  await reading.next();
  await settled();
  const ahead = reads.length;
  expect(ahead).toBeLessThan(30);
  await reading.return(undefined);
  await settled();
  expect(reads).toHaveLength(ahead);
});

test('a file is read whole, or any part of it, with each block read once', async () => {
  const { bytes, blocks, reads, read } = await openFile();
  expect((await readAll(read())).equals(bytes)).toBe(true);
  expect(reads).toHaveLength(blocks.size);
  for (const [offset, length] of [
    [0, 100],
    [99, 2],
    [1950, 100],
    [2000, 2000],
    [19_999, 1],
    [19_950, 900],
    [20_000, 5],
    [30_000, 5],
    [7, 0],
  ] as [number, number][]) {
    const part = await readAll(read({ offset, length }));
    expect(part.equals(bytes.subarray(offset, offset + length))).toBe(true);
  }
  reads.length = 0;
  await readAll(read({ offset: 2000, length: 100 }));
  expect(reads).toHaveLength(3); // root, node, leaf
});

test('a file comes whole over a line on which what is read ahead takes long', async () => {
  const { bytes, blocks, reads, read } = await openFile(4000);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  let isDone = false;
  const reading = Promise.all([readAll(read()), readAll(read())]).finally(() => {
    isDone = true;
  });
  while (!isDone) await vi.advanceTimersByTimeAsync(4000);
  for (const got of await reading) expect(got.equals(bytes)).toBe(true);
  const leaves = [...new Set(reads)].map((key) => blocks.get(key)).filter((b) => b?.length === 100);
  expect(Buffer.concat(leaves as Uint8Array[]).equals(bytes)).toBe(true);
});

test('a block missing deep in the file fails this read and nothing else', async () => {
  const { blocks, read } = await openFile();
  const leaf = [...blocks.keys()][50] ?? '';
  blocks.delete(leaf);
  await expect(readAll(read())).rejects.toMatchObject({ code: 'unavailable' });
  await settled();
});

test('a block of another size than its parent says is refused', async () => {
  const { blocks, read } = await openFile();
  const leaf = [...blocks.keys()][50] ?? '';
  blocks.set(leaf, new Uint8Array(99));
  await expect(readAll(read())).rejects.toThrow('it has 99 bytes, but its parent records 100');
});
