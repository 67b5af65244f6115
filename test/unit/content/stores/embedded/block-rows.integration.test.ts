/** Small blocks as rows: where they go, what they cost, and what is left after damage. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { base32upper } from 'multiformats/bases/base32';
import { decode as decodeMultihash } from 'multiformats/hashes/digest';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { present } from '#base/assert.ts';
import { createPrng } from '#base/prng.ts';
import { openStorage } from '#content/copies/content-storage.ts';
import { collectGarbage, createCollector } from '#content/copies/gc.ts';
import { adoptOrphans } from '#content/copies/orphan-blocks.ts';
import { createVerifiedBlocks } from '#content/copies/verified-blocks.ts';
import type { BlockRows } from '#content/stores/embedded/block-rows.ts';
import { salvageRows } from '#content/stores/embedded/row-salvage.ts';
import { watchStore } from '#content/stores/embedded/store-watch.ts';
import { bytesOf } from '../../../../conformance/content.ts';
import { embeddedBlocks, keyOf, rowFileIn } from '../../../../e2e/stored-blocks.ts';
import { needs, withMounts } from '../../../../machine.ts';
import { type Block, rawBlock } from '../../dag-blocks.ts';
import { turnRowsIntoFiles } from '../../old-stores.ts';
import { completeBlock } from '../../stored-pins.ts';

/** A sync fails on the descriptors in `failed`: those that were open when a write was lost. */
const disk = vi.hoisted(() => ({
  syncs: 0,
  failsSync: false,
  opened: new Set<number>(),
  failed: new Set<number>(),
}));
vi.mock('node:fs', async (original) => {
  const real = await original<typeof fs>();
  function fdatasync(fd: number, done: (error: Error | null) => void): void {
    disk.syncs += 1;
    if (disk.failsSync || disk.failed.delete(fd))
      done(Object.assign(new Error('EIO: fdatasync'), { code: 'EIO' }));
    else real.fdatasync(fd, done);
  }
  const openSync: typeof fs.openSync = (...args) => {
    const fd = real.openSync(...args);
    disk.opened.add(fd);
    disk.failed.delete(fd);
    return fd;
  };
  return { ...real, fdatasync, openSync };
});

type Storage = ReturnType<typeof openStorage>;
let dir: string;
let file: string;
let storage: Storage | null;
beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'bellwether-rows-'));
  file = rowFileIn(dir);
  storage = null;
  disk.failsSync = false;
  disk.failed.clear();
});
afterEach(() => {
  close();
  fs.rmSync(dir, { recursive: true });
});

function close(): void {
  storage?.db.close();
  storage = null;
}

function reopen({ free = 1e12 } = {}): Storage {
  close();
  storage = openStorage({ diskFree: () => free }, { dir });
  return storage;
}

/** Every tenth block needs overflow pages. */
const blocksFrom = (first: number, count: number): Block[] =>
  Array.from({ length: count }, (_, i) =>
    rawBlock(bytesOf(first + i, i % 10 === 0 ? 4000 + 37 * (i % 330) : 1000)),
  );

async function pin({ store, links, table }: Storage, blocks: readonly Block[]): Promise<void> {
  const pinOne = async ({ cid, bytes }: Block): Promise<void> => {
    const { id } = present(table.ensure([`${cid}`], 0)[0], 'the pin');
    await store.put(id, keyOf(cid), bytes);
    await store.flush(id);
    await completeBlock({ links, table }, id, keyOf(cid));
  };
  await Promise.all(blocks.map(pinOne));
}

/** The blocks that count as copies. Each must be readable. */
async function copiesIn({ store, table }: Storage, blocks: readonly Block[]): Promise<Block[]> {
  const pinned = blocks.filter(({ cid }) => table.find(`${cid}`)?.state === 'pinned');
  for (const { cid, bytes } of pinned)
    expect(Buffer.compare(await store.get(keyOf(cid)), bytes)).toBe(0);
  expect(store.totals().blocks).toBe(pinned.length);
  return pinned;
}

const keysOf = (blocks: readonly Block[]): string[] => blocks.map(({ cid }) => keyOf(cid)).sort();
const folders = (): string[] =>
  fs.readdirSync(join(dir, 'blocks')).filter((name) => name.startsWith('rows'));

function overwrite(position: number, length: number): void {
  const fd = fs.openSync(file, 'r+');
  fs.writeSync(fd, Buffer.alloc(length, 0xa5), 0, length, position);
  fs.closeSync(fd);
}

test('blocks of up to 16 KiB are rows, and larger ones are files', async () => {
  const small = [0, 1, 16_384].map((length) => rawBlock(new Uint8Array(length)));
  const large = rawBlock(new Uint8Array(16_385));
  await pin(reopen(), [...small, large]);
  expect(embeddedBlocks(dir).rowKeys().sort()).toEqual(keysOf(small));
  expect(embeddedBlocks(dir).fileKeys()).toEqual(keysOf([large]));
  expect(await copiesIn(reopen(), [...small, large])).toHaveLength(4);
});

test('small blocks that are files, as of release 0.2.0, are read and collected beside rows', async () => {
  const blocks = blocksFrom(0, 6);
  await pin(reopen(), blocks.slice(0, 3));
  close();
  turnRowsIntoFiles(dir);
  await pin(reopen(), blocks.slice(3));
  expect(embeddedBlocks(dir).fileKeys().sort()).toEqual(keysOf(blocks.slice(0, 3)));
  // A release that was installed again has fetched a block that it could not find.
  const twice = present(blocks[4], 'a row');
  const path = embeddedBlocks(dir).pathOf(keyOf(twice.cid));
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(path, twice.bytes);
  const second = reopen();
  expect(await copiesIn(second, blocks)).toHaveLength(6);
  for (const { cid } of blocks) await second.table.remove(second.table.find(`${cid}`)?.id ?? 0);
  expect(await collectGarbage(second)).toMatchObject({ blocks: 6 });
  expect(second.store.totals()).toEqual({ blocks: 0, bytes: 0 });
  expect(embeddedBlocks(dir).keys()).toEqual([]);
});

test('all waiting blocks share one sync', async () => {
  const opened = reopen();
  disk.syncs = 0;
  await pin(opened, blocksFrom(0, 200));
  expect(disk.syncs).toBe(1);
});

test('a failed sync acknowledges nothing, and the next one does not rely on the log', async () => {
  const blocks = blocksFrom(0, 3);
  const opened = reopen();
  disk.failsSync = true;
  await expect(pin(opened, blocks)).rejects.toThrow('EIO');
  expect(await copiesIn(opened, blocks)).toEqual([]);
  await pin(opened, blocks);
  expect(fs.statSync(`${file}-wal`).size).toBe(0);
  expect(await copiesIn(reopen(), blocks)).toHaveLength(3);
});

test('a write of the log that failed before the sync fails that sync', async () => {
  const opened = reopen();
  await pin(opened, blocksFrom(0, 1));
  disk.failed = new Set(disk.opened);
  await expect(pin(opened, blocksFrom(1, 1))).rejects.toThrow('EIO');
});

describe('a collection that cannot remove rows', () => {
  const noSpace = Object.assign(new Error('database or disk is full'), { code: 'ENOSPC' });

  async function openWithGarbage(blocks: readonly Block[]) {
    const opened = reopen();
    const collector = createCollector({ ...opened, newGcLease: () => -2 });
    const { local, store } = opened;
    const addGarbage = async (): Promise<void> => {
      for (const { cid, bytes } of blocks) await store.put(-1, keyOf(cid), bytes);
      await store.flush(-1);
      store.endGcLease(-1);
    };
    const { remove } = present(local, 'the local blocks');
    const failRows = () =>
      vi
        .spyOn(opened.files, 'remove')
        .mockImplementation((key) =>
          (local?.sizeOf(key) ?? 0) > 16_384 ? remove(key) : Promise.reject(noSpace),
        );
    return { collect: () => collector.collect([]), addGarbage, failRows };
  }

  test('still removes files', async () => {
    const large = rawBlock(new Uint8Array(20_000));
    const { collect, addGarbage, failRows } = await openWithGarbage([...blocksFrom(0, 300), large]);
    await addGarbage();
    failRows();
    await expect(collect()).rejects.toThrow('full');
    await expect.poll(() => embeddedBlocks(dir).fileKeys()).toEqual([]);
  });

  test('leaves them to the next one', async () => {
    const { collect, addGarbage, failRows } = await openWithGarbage(blocksFrom(0, 3));
    await collect(); // the scan after a start
    await addGarbage();
    const failing = failRows();
    await expect(collect()).rejects.toThrow('full');
    failing.mockRestore();
    await collect();
    expect(embeddedBlocks(dir).keys()).toEqual([]);
  });
});

test('removed rows give their space back, which is no damage', async () => {
  const blocks = blocksFrom(0, 600);
  await pin(reopen(), blocks);
  const opened = reopen();
  const before = fs.statSync(file).size;
  const removed = blocks.filter((_, i) => i % 10 !== 1);
  const { table } = opened;
  await Promise.all(removed.map(({ cid }) => table.remove(table.find(`${cid}`)?.id ?? 0)));
  await collectGarbage(opened);
  expect(fs.statSync(file).size).toBeLessThan(before / 4);
  await pin(opened, blocksFrom(1000, 300));
  expect(opened.local?.findDamage()).toBeNull();
});

test('a lost table is rebuilt from the rows', async () => {
  const blocks = blocksFrom(0, 1100);
  await pin(reopen(), blocks);
  close();
  fs.rmSync(join(dir, 'content.sqlite'));
  const opened = reopen();
  expect(await adoptOrphans({ ...opened, nowMs: 0 })).toBe(1100);
  expect(await collectGarbage(opened)).toEqual({ blocks: 0, bytes: 0 });
  for (const { cid, bytes } of blocks) expect(opened.store.bytesOf(keyOf(cid))).toBe(bytes.length);
});

describe('a file of 300 rows', () => {
  const blocks = blocksFrom(0, 300);
  const size = (): number => fs.statSync(file).size;
  const replaceBy = (bytes: Uint8Array | string): void => {
    fs.writeFileSync(`${file}.new`, bytes);
    fs.renameSync(`${file}.new`, file);
  };
  /** With the least and the most blocks that stay. */
  const harms: [string, () => void, number, number][] = [
    ['loses its header', () => overwrite(0, 4096), 300, 300],
    ['is cut in half', () => fs.truncateSync(file, size() / 2), 100, 200],
    ['is emptied', () => fs.truncateSync(file), 0, 0],
    ['is overwritten', () => overwrite(0, size()), 0, 0],
    ['is deleted', () => fs.rmSync(file), 0, 0],
    ['is deleted with its folder', () => fs.rmSync(dirname(file), { recursive: true }), 0, 0],
    ['is replaced by text', () => replaceBy('no database'), 0, 0],
    ['is replaced by a table', () => replaceBy(fs.readFileSync(join(dir, 'content.sqlite'))), 0, 0],
  ];

  async function expectRecovery(least: number, most: number): Promise<void> {
    const opened = reopen();
    expect(opened.damage).not.toEqual([]);
    const { length } = await copiesIn(opened, blocks);
    expect(length).toBeGreaterThanOrEqual(least);
    expect(length).toBeLessThanOrEqual(most);
    await pin(opened, blocks);
    expect(reopen().damage).toEqual([]);
    expect(await copiesIn(reopen(), blocks)).toHaveLength(300);
    expect(folders()).toEqual(['rows']);
  }

  beforeEach(async () => {
    await pin(reopen(), blocks);
    close();
  });

  test.each(harms)('that %s between starts keeps what is readable', async (_, harm, ...range) => {
    harm();
    await expectRecovery(...range);
  });

  test.each(harms)('that %s while it is open is noticed', async (_, harm, ...range) => {
    const { db, local } = reopen();
    const watch = watchStore(db, dir, local);
    watch.check();
    harm();
    expect(watch.check).toThrow('the store is being reopened');
    watch.close();
    await expectRecovery(...range);
  });

  test('that loses its inner pages keeps every block', async () => {
    overwrite(2 * 4096, 2 * 4096); // the roots of the table and of its index
    await expectRecovery(300, 300);
  });

  test('with random bytes changed yields only multihashes, and no wrong block', () => {
    const intact = fs.readFileSync(file);
    const byKey = new Map(blocks.map(({ cid, bytes }) => [keyOf(cid), bytes]));
    const prng = createPrng(1);
    const offsets = Array.from({ length: intact.length }, (_, at) => at);
    const writeNow: BlockRows['writeNow'] = (rows) => {
      for (const [key, data] of rows) {
        decodeMultihash(base32upper.decode(key)); // throws on another key
        expect(Buffer.compare(data, byKey.get(key) ?? data)).toBe(0);
      }
    };
    for (let round = 0; round < 20; round++) {
      const bytes = Buffer.from(intact);
      for (let i = 0; i < 300; i++) bytes[prng.pick(offsets)] = prng.pick(offsets) % 256;
      bytes.write('BCIR', intact.indexOf(keyOf(prng.pick(blocks).cid))); // a wrong length
      fs.writeFileSync(file, bytes);
      const { copied } = salvageRows(file, { sizeOf: () => null, writeNow, syncNow: vi.fn() });
      expect(copied).toBeGreaterThan(50);
    }
  });

  test('whose page is bad loses the blocks of that page, from the first read on', async () => {
    const victim = present(blocks[155], 'a block');
    const at = fs.readFileSync(file).indexOf(victim.bytes);
    const opened = reopen();
    overwrite(at - (at % 4096), 4096);
    expect(opened.local?.findDamage()).toBeNull();
    const verifiedBlocks = createVerifiedBlocks({ ...opened, onLost: () => undefined });
    expect(await verifiedBlocks.read(keyOf(victim.cid))).toBeNull();
    expect(opened.table.find(`${victim.cid}`)?.state).toBe('queued');
    expect(opened.local?.findDamage()).toContain('damaged');
    await expectRecovery(295, 299);
  });

  test('that is replaced by an older copy lacks exactly the newer blocks', async () => {
    const older = fs.readFileSync(file);
    const newer = blocksFrom(1000, 1);
    await pin(reopen(), newer);
    close();
    fs.writeFileSync(file, older);
    expect(await copiesIn(reopen(), [...blocks, ...newer])).toEqual(blocks);
  });

  test('that is deleted takes no write, and its log still gives the newest blocks', async () => {
    const newer = blocksFrom(1000, 25);
    const opened = reopen();
    await pin(opened, newer);
    fs.rmSync(file);
    await expect(pin(opened, blocksFrom(2000, 1))).rejects.toThrow('was deleted');
    expect(await copiesIn(reopen(), [...blocks, ...newer])).toEqual(expect.arrayContaining(newer));
  });

  test('whose log is deleted while it is open loses nothing', async () => {
    const newer = blocksFrom(1000, 25);
    const opened = reopen();
    await pin(opened, newer);
    fs.rmSync(`${file}-wal`);
    expect(opened.local?.findDamage()).toContain('-wal was deleted');
    expect(await copiesIn(reopen({ free: 1e6 }), [...blocks, ...newer])).toHaveLength(325);
  });

  test('whose log is emptied while it is open lacks exactly the newer blocks', async () => {
    const newer = blocksFrom(1000, 25);
    const opened = reopen();
    await pin(opened, newer);
    fs.truncateSync(`${file}-wal`);
    expect(opened.local?.findDamage()).toContain('damaged');
    expect(await copiesIn(reopen(), [...blocks, ...newer])).toEqual(blocks);
  });

  test('that is damaged on a full disk rebuilds a lost table once there is room', async () => {
    overwrite(0, 4096);
    fs.rmSync(join(dir, 'content.sqlite'));
    expect(await adoptOrphans({ ...reopen({ free: 1000 }), nowMs: 0 })).toBe(0);
    const opened = reopen();
    expect(await adoptOrphans({ ...opened, nowMs: 0 })).toBe(300);
    expect(await collectGarbage(opened)).toEqual({ blocks: 0, bytes: 0 });
  });

  test('that is damaged on a full disk counts for nothing until there is room', async () => {
    overwrite(0, 4096);
    const full = reopen({ free: 1000 });
    expect(full.damage[0]).toContain('free bytes');
    expect(await copiesIn(full, blocks)).toEqual([]);
    expect(reopen().store.totals().blocks).toBe(300);
    expect(folders()).toEqual(['rows']);
  });
});

describe('a process that writes rows', () => {
  const writer = [process.execPath, join(import.meta.dirname, 'row-writer.ts')];

  function start([command = '', ...args]: readonly string[]) {
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    return { child, lines: createInterface(child.stdout), closed: once(child, 'close') };
  }

  test('loses no acknowledged block when it is killed', async () => {
    const { child, lines, closed } = start([...writer, dir]);
    const acknowledged: string[] = [];
    for await (const key of lines) if (acknowledged.push(key) === 1500) child.kill('SIGKILL');
    await closed;
    expect(acknowledged.length).toBeGreaterThanOrEqual(1500);
    const opened = reopen();
    expect(opened.damage).toEqual([]);
    const verifiedBlocks = createVerifiedBlocks({ ...opened, onLost: () => undefined });
    for (const key of acknowledged) expect(await verifiedBlocks.read(key)).not.toBeNull();
  });

  test('is refused by a full disk, loses nothing and goes on when there is room', async (context) => {
    needs('mounts of its own for a process (unshare --mount)', context);
    const script = `mkdir "$0/blocks" && mount -t tmpfs -o size=3m small "$0/blocks" &&
      head -c 1000000 /dev/zero > "$0/blocks/ballast" && exec "$@" "$0"`;
    const { lines, closed } = start([...withMounts, 'sh', '-c', script, dir, ...writer]);
    const all: string[] = [];
    for await (const line of lines) all.push(line);
    expect(await closed).toEqual([0, null]);
    expect(all.length).toBeGreaterThan(100);
    expect(all.at(-1)).toBe(`disk-full; ${all.length - 1} blocks are intact`);
  });
});
