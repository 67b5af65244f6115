import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import { collectGarbage, createCollector, discardGcLease } from '#content/copies/gc.ts';
import type { BlockLinks } from '#content/stores/block-links.ts';
import { type BlockStore, createBlockStore } from '#content/stores/block-store.ts';
import { type ContentDb, openContentDb } from '#content/stores/content-db.ts';
import { type BlockFiles, createBlockFiles } from '#content/stores/embedded/block-files.ts';
import { completeBlock, tablesOf } from '../stored-pins.ts';

const block = (n: number, bytes = 1000): Uint8Array => new Uint8Array(bytes).fill(n);
const key = (n: number): string => `BCIQTEST${n}A`;
const nodeOf = (links: BlockLinks, code: number, n: number): number =>
  present(links.find({ code }, key(n)), 'the block').id;

let dir: string;
let db: ContentDb;
let opened: BlockStore[];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-blocks-'));
  db = openContentDb(dir);
  opened = [];
});
afterEach(async () => {
  // What is still being written would make the folder anew.
  await Promise.allSettled(opened.map((store) => store.settle(0)));
  db.close();
  rmSync(dir, { recursive: true });
});

interface StoreOptions {
  free?: number;
  storeBytesMax?: number;
  wrap?: (files: BlockFiles) => BlockFiles;
}

function openStore(options: StoreOptions = {}) {
  const made = createBlockFiles({ lanes: createSemaphore(2) }, { dir });
  const files = options.wrap?.(made) ?? made;
  const diskFree = () => options.free ?? 1e9;
  const generation = { raise: () => undefined };
  const deps = { db, files, generation, monoMs: () => 0, diskFree };
  const store = createBlockStore(deps, {
    reserveBytes: () => 5000,
    storeBytesMax: options.storeBytesMax ?? null,
  });
  opened.push(store);
  return { store, files, ...tablesOf(db) };
}

function failing(code: string): (files: BlockFiles) => BlockFiles {
  return (files) => ({
    ...files,
    write: async () => {
      throw Object.assign(new Error(`${code}: write`), { code });
    },
  });
}

describe('a block', () => {
  test('can be read before it is on disk and after; its record comes with the flush', async () => {
    const { store } = openStore();
    const putting = store.put(1, key(1), block(1));
    expect(await store.get(key(1))).toEqual(block(1));
    await putting;
    expect(db.sql.prepare('SELECT count(*) AS n FROM blocks').get()).toEqual({ n: 0 });
    await store.flush(1);
    expect(db.sql.prepare('SELECT count(*) AS n FROM blocks').get()).toEqual({ n: 1 });
    expect(await store.get(key(1))).toEqual(block(1));
    expect(store.totals()).toEqual({ blocks: 1, bytes: 1000 });
  });

  test('folders are synced before the record is written', async () => {
    const order: string[] = [];
    const { store } = openStore({
      wrap: (files) => ({
        ...files,
        sync: async () => {
          await files.sync();
          const { n } = db.sql.prepare('SELECT count(*) AS n FROM blocks').get() as { n: number };
          order.push(`synced at ${n} records`);
        },
      }),
    });
    await store.put(1, key(1), block(1));
    await store.flush(1);
    expect(order).toEqual(['synced at 0 records']);
  });

  test('that is missing is not found', async () => {
    await expect(openStore().store.get(key(9))).rejects.toMatchObject({ code: 'not-found' });
  });
});

describe('a disk that fails', () => {
  test.each(['ENOSPC', 'EDQUOT'])('%s becomes disk-full and nothing stays', async (code) => {
    const { store } = openStore({ wrap: failing(code) });
    const work = store.put(-1, key(1), block(1)).then(() => store.flush(-1));
    await expect(work).rejects.toMatchObject({ code: 'disk-full' });
    expect(store.has(key(1))).toBe(false);
    expect(store.totals().blocks).toBe(0);
  });

  test('another error fails the flush of the GC lease that wrote, and of no other', async () => {
    const { store } = openStore({ wrap: failing('EIO') });
    const work = store.put(-1, key(1), block(1)).then(() => store.flush(-1));
    await expect(work).rejects.toThrow('EIO');
    await store.flush(-2);
  });

  test('a write that failed once does not fail the next try', async () => {
    let isBroken = true;
    const { store } = openStore({
      wrap: (files) => ({
        ...files,
        write: (at, bytes) => (isBroken ? failing('EMFILE')(files) : files).write(at, bytes),
      }),
    });
    const work = () => store.put(1, key(1), block(1)).then(() => store.flush(1));
    await expect(work()).rejects.toThrow('EMFILE');
    isBroken = false;
    await work();
    expect(await store.get(key(1))).toEqual(block(1));
  });

  test('the reserve is refused before anything is written', async () => {
    const { store } = openStore({ free: 5999 });
    await expect(store.put(1, key(1), block(1))).rejects.toMatchObject({
      code: 'disk-full',
      message: '1000 bytes do not fit: 5999 bytes free, 5000 bytes reserved',
    });
    await store.put(1, key(2), block(2, 900));
  });
});

test('no more is stored than is allowed, durable or not yet; what goes makes room', async () => {
  const mebibyte = 1024 * 1024;
  const { store } = openStore({ storeBytesMax: 3 * mebibyte });
  await store.put(1, key(1), block(1, mebibyte));
  await store.flush(1);
  await store.put(1, key(2), block(2, mebibyte));
  await store.put(1, key(3), block(3, mebibyte));
  expect(store.bytesFree()).toBe(0);
  const fourth = () => store.put(1, key(4), block(4, mebibyte));
  await expect(fourth()).rejects.toMatchObject({
    code: 'disk-full',
    message: '1048576 bytes do not fit: 3145728 bytes are stored, content.storeBytesMax: 3145728',
  });
  await store.flush(1);
  await expect(fourth()).rejects.toMatchObject({ code: 'disk-full' });
  await store.remove([key(1)]);
  await fourth();
});

describe('collection', () => {
  test('keeps what is held, in memory or on disk, listed, or being written', async () => {
    const { store, links, table } = openStore();
    await store.put(11, key(1), block(1)); // held by a pin in progress
    await store.put(2, key(2), block(2)); // will be listed by a pin
    await store.put(3, key(3), block(3)); // released: garbage
    await store.flush(3);
    const [pin] = table.ensure(['cid'], 0);
    await completeBlock({ links, table }, pin?.id ?? 0, key(2));
    store.endGcLease(2);
    store.endGcLease(3);
    await store.put(4, key(4), block(4)); // not flushed yet
    expect(await collectGarbage({ table, store })).toEqual({ blocks: 1, bytes: 1000 });
    await store.flush(4);
    expect([1, 2, 3, 4].map((n) => store.has(key(n)))).toEqual([true, true, false, true]);
  });

  test('a block that is put again while it is deleted is there afterwards', async () => {
    const { store, table } = openStore();
    await store.put(1, key(1), block(1));
    await store.flush(1);
    store.endGcLease(1);
    const collecting = collectGarbage({ table, store });
    const again = (async () => {
      for (let i = 0; i < 50; i++) await store.put(2, key(1), block(1));
    })();
    await Promise.all([collecting, again]);
    await store.put(2, key(1), block(1));
    await store.flush(2);
    expect(await store.get(key(1))).toEqual(block(1));
  });

  test('keeps a block that a pin lists or holds between its listing and its removal', async () => {
    const { store, links, table } = openStore();
    for (const n of [1, 2, 3, 4]) await store.put(-1, key(n), block(n));
    await store.flush(-1);
    store.endGcLease(-1);
    const [pin] = table.ensure(['cid'], 0);
    const collected = await collectGarbage(
      { table, store },
      {
        before: async () => {
          await completeBlock({ links, table }, pin?.id ?? 0, key(1));
          store.hold(-2, key(2));
          await store.flush(-2);
          store.hold(-3, key(3));
        },
      },
    );
    expect(collected).toEqual({ blocks: 1, bytes: 1000 });
    expect([1, 2, 3, 4].map((n) => store.has(key(n)))).toEqual([true, true, true, false]);
  });

  test('a discarded GC lease takes only what nobody else holds', async () => {
    const { store, table } = openStore();
    await store.put(-1, key(1), block(1));
    await store.put(-1, key(2), block(2));
    await store.put(7, key(2), block(2));
    await store.flush(-1);
    await discardGcLease({ table, store }, -1);
    expect([store.has(key(1)), store.has(key(2))]).toEqual([false, true]);
  });

  test('a forgotten block keeps its place below its pins', async () => {
    const { store, links, table } = openStore();
    await store.put(1, key(1), block(1));
    await store.flush(1);
    const [pin] = table.ensure(['cid'], 0);
    const id = pin?.id ?? 0;
    await completeBlock({ links, table }, id, key(1));
    await store.forget(key(1));
    expect(store.has(key(1))).toBe(false);
    expect(table.requeueUsers(key(1), 5, 'lost')).toMatchObject([{ cid: 'cid', state: 'queued' }]);
    await store.put(1, key(1), block(1));
    await store.flush(1);
    expect([...links.childrenOf(-id)]).toMatchObject([{ key: key(1), bytes: 1000 }]);
    expect(store.totals()).toEqual({ blocks: 1, bytes: 1000 });
  });
});

test('a held node outlives its pin until the lease ends', async () => {
  const { store, table, links } = openStore();
  const id = table.ensure(['pin'], 0)[0]?.id ?? 0;
  await store.put(id, key(1), block(1));
  await store.flush(id);
  await completeBlock({ links, table }, id, key(1));
  store.holdNodes(-1, links.childrenOf(-id));
  await table.remove(id);
  expect(await collectGarbage({ store, table })).toMatchObject({ blocks: 0 });
  store.endGcLease(-1);
  expect(await collectGarbage({ store, table })).toMatchObject({ blocks: 1 });
});

test('a node is not recorded above a lost block whose stamp still says that it is whole', async () => {
  const { store, table, links } = openStore();
  const id = table.ensure(['pin'], 0)[0]?.id ?? 0;
  for (const n of [1, 2]) await store.put(id, key(n), block(n));
  await store.flush(id);
  await completeBlock({ links, table }, id, key(1));
  const children = links.partIdsOf(-id);
  const parent = nodeOf(links, 0x70, 2);
  const record = () => db.together(() => links.add(parent, children, 1));
  await store.forget(key(1));
  expect(record).toThrow('a block was lost or doubted');
  expect(links.partIdsOf(parent)).toEqual([]);
  await store.put(id, key(1), block(1));
  await store.flush(id);
  record();
  expect(links.partIdsOf(parent)).toEqual(children);
});

test('a node is not recorded above a shared span that has a lost block', async () => {
  const { store, table, links } = openStore();
  const id = table.ensure(['pin'], 0)[0]?.id ?? 0;
  const numbers = Array.from({ length: 50 }, (_, n) => n + 1);
  for (const n of numbers) await store.put(id, key(n), block(n));
  await store.flush(id);
  const [first, second] = [nodeOf(links, 0x70, 1), nodeOf(links, 0x70, 2)];
  const children = numbers.slice(2).map((n) => nodeOf(links, 0x55, n));
  db.together(() => {
    for (const child of children) links.add(child, [], 1);
    links.add(first, children, 1);
  });
  const record = () => db.together(() => links.add(second, children, 1));
  await store.forget(key(25));
  expect(record).toThrow('a block was lost or doubted');
  await store.put(id, key(25), block(25));
  await store.flush(id);
  record();
  expect(links.partIdsOf(second)).toEqual(links.partIdsOf(first));
  expect([...links.childrenOf(second)].map((node) => node.id)).toEqual(children);
});

test('a doubt reaches the children of a span that was doubted before', async () => {
  const { store, table, links } = openStore();
  const id = table.ensure(['pin'], 0)[0]?.id ?? 0;
  const numbers = Array.from({ length: 50 }, (_, n) => n + 1);
  for (const n of numbers) await store.put(id, key(n), block(n));
  await store.flush(id);
  const [first, second] = [nodeOf(links, 0x70, 1), nodeOf(links, 0x70, 2)];
  const children = numbers.slice(2).map((n) => nodeOf(links, 0x55, n));
  const hashChildren = () => children.map((child) => links.add(child, [], 1));
  hashChildren();
  for (const parent of [first, second]) links.add(parent, children, 1);
  links.doubtBelow(first);
  hashChildren();
  links.doubtBelow(second);
  expect([...links.childrenOf(second)].filter(links.isWhole)).toEqual([]);
});

test('a collection keeps a pin that is removed while it waits for earlier releases', async () => {
  const { store, table, links } = openStore();
  const pin = present(table.ensure(['pin'], 0)[0], 'the pin');
  await store.put(pin.id, key(1), block(1));
  await store.flush(pin.id);
  await completeBlock({ links, table }, pin.id, key(1));
  store.endGcLease(pin.id);
  const { promise, resolve } = Promise.withResolvers<void>();
  const collector = createCollector({
    store,
    table,
    links: { ...links, released: () => promise },
    files: { async *keys() {} },
    newGcLease: () => -1,
  });
  const collecting = collector.collect([]);
  collector.leaving(pin);
  await table.remove(pin.id);
  resolve();
  expect(await collecting).toMatchObject({ blocks: 0 });
  expect(await collector.collect([])).toMatchObject({ blocks: 1 });
});
