/** Each condition for deleting a block, and the events in the middle of a collection. */
import { describe, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { traceDag } from '#content/copies/dag-trace.ts';
import { collectGarbage, createCollector, discardGcLease } from '#content/copies/gc.ts';
import { orphansGcLease } from '#content/stores/stored-states.ts';
import { type Block, folderBlock, rawBlock } from '../dag-blocks.ts';
import { keyOf, openMemoryStorage } from '../memory-storage.ts';

const leaf = rawBlock('leaf');
const root = folderBlock({ leaf });
const dag: [Block, Block] = [root, leaf];
const junk = rawBlock('junk');
const cid = `${root.cid}`;
/** More than one batch. */
const many = Array.from({ length: 300 }, (_, at) => rawBlock(`many ${at}`));
const failure = (code: string) => Object.assign(new Error(code), { code });

function setUp() {
  const storage = openMemoryStorage();
  const { store, table, files } = storage;
  const collector = createCollector(storage);

  async function unpin(row: { id: number; cid: string }): Promise<void> {
    store.endGcLease(row.id);
    collector.leaving(row);
    await table.remove(row.id);
  }

  /** Runs `event` once: after the next batch is listed, and before it is deleted. */
  function midway(event: () => unknown): void {
    const { checked } = store;
    store.checked = async () => {
      store.checked = checked;
      await event();
    };
  }

  /** Makes the next call of this function of the disk fail. */
  function failOnce(name: 'remove' | 'keys', code: string): void {
    const working = files[name];
    const fail = () => {
      Object.assign(files, { [name]: working });
      if (name === 'keys') throw failure(code);
      return Promise.reject(failure(code));
    };
    Object.assign(files, { [name]: fail });
  }
  return { ...storage, collector, unpin, midway, failOnce };
}
type Setting = ReturnType<typeof setUp>;

describe('a listed block stays if, before its deletion,', () => {
  const idOf = ({ links }: Setting) => present(links.find(leaf.cid, keyOf(leaf)), 'the leaf').id;
  test.each<[string, (setting: Setting) => unknown]>([
    ['a pin needs it', ({ pin }) => pin(leaf)],
    ['a lease holds it in the table', ({ hold }) => hold(-2, [leaf])],
    ['a lease holds its key', ({ store }) => store.hold(-2, keyOf(leaf))],
    ['a lease holds its node', (one) => one.store.holdNodes(-2, [{ id: idOf(one) }])],
    ['a pin has needed it and is removed', async (one) => one.unpin(await one.pin(leaf))],
    ['its pin is added', ({ collector }) => collector.arrived([cid])],
    ['its unfinished pin is removed', ({ queue, unpin }) => unpin(queue(root))],
    [
      'one of two leases ends',
      ({ store }) => {
        for (const gcLease of [-2, -3]) store.hold(gcLease, keyOf(leaf));
        store.endGcLease(-2);
      },
    ],
  ])('%s', async (_, event) => {
    const setting = setUp();
    await setting.litter([...dag, junk]);
    setting.midway(() => event(setting));
    await setting.collector.collect([]);
    expect(setting.onDisk([leaf, junk])).toEqual([true, false]);
  });

  test('the check of the table fails', async () => {
    const { litter, midway, collector, onDisk } = setUp();
    await litter([junk]);
    midway(() => Promise.reject(new Error('damaged')));
    await expect(collector.collect([])).rejects.toThrow('damaged');
    expect(onDisk([junk])).toEqual([true]);
  });
});

test('a block is busy and known while it is written or deleted', async () => {
  const { store, files } = setUp();
  const key = keyOf(leaf);
  const state = () => [store.busy(key), store.isKnown(key)];
  await store.put(-1, key, leaf.bytes);
  store.endGcLease(-1);
  expect(state()).toEqual([true, true]);
  await store.settle(-1);
  expect(state()).toEqual([false, true]);
  const { promise, resolve } = Promise.withResolvers<void>();
  files.remove = () => promise;
  const removing = store.remove([key]);
  expect([...state(), store.adopt(-1, key)]).toEqual([true, true, false]);
  resolve();
  await removing;
  expect(state()).toEqual([false, false]);
});

test('a block that two leases hold is busy until both have ended', () => {
  const { store } = setUp();
  const key = keyOf(leaf);
  for (const gcLease of [-1, -2]) store.hold(gcLease, key);
  store.endGcLease(-1);
  expect(store.busy(key)).toBe(true);
  store.endGcLease(-2);
  expect(store.busy(key)).toBe(false);
});

test('a flush stores the holds of a pin and of a large add, and keeps the others in memory', async () => {
  const { store, table } = setUp();
  const held: [number, Block[]][] = [
    [1, [leaf]],
    [-1, many],
    [-2, [junk]],
  ];
  for (const [gcLease, blocks] of held)
    for (const block of blocks) await store.put(gcLease, keyOf(block), block.bytes);
  await store.flush(-2);
  const keys = [leaf, ...many.slice(-1), junk].map(keyOf);
  expect(keys.map(table.refers)).toEqual([true, true, false]);
  expect(keys.map(store.busy)).toEqual([false, false, true]);
});

test('settling stores a hold, unless its lease has ended or its block is unwritten', async () => {
  const { store, files, table, hold } = setUp();
  await hold(-1, [leaf]);
  expect([store.busy(keyOf(leaf)), table.refers(keyOf(leaf))]).toEqual([false, true]);
  await store.put(-2, keyOf(junk), junk.bytes);
  store.hold(-3, keyOf(root));
  files.sync = async () => {
    files.sync = async () => undefined;
    store.endGcLease(-2);
    await store.put(-4, keyOf(root), root.bytes);
    store.endGcLease(-4);
  };
  for (const _ of [1, 2]) await store.settle(-2);
  expect([junk, root].map((one) => table.refers(keyOf(one)))).toEqual([false, true]);
});

test('a collection goes through every batch, counts it, and leaves no hold', async () => {
  const { litter, pin, queue, collector, onDisk, rows, store, disk } = setUp();
  const kept = rawBlock('kept');
  await litter([...dag, ...many]);
  await pin(kept);
  queue(root);
  disk.set(keyOf(junk), junk.bytes);
  const bytes = [junk, ...many].reduce((sum, block) => sum + block.bytes.length, 0);
  expect(await collector.collect([])).toEqual({ blocks: 301, bytes });
  expect(onDisk([kept, ...dag, junk])).toEqual([true, true, true, false]);
  expect([rows('holds WHERE block > 0'), store.busy(keyOf(leaf))]).toEqual([0, false]);
});

test('a collection with nothing to delete does not check the table', async () => {
  const { collector, midway, pin } = setUp();
  await pin(...dag);
  midway(() => Promise.reject(new Error('checked')));
  expect(await collector.collect([])).toEqual({ blocks: 0, bytes: 0 });
});

test('a collection waits for a large release', async () => {
  const setting = setUp();
  const { id } = await setting.pin(...dag);
  const released = () => setting.table.remove(id);
  const collector = createCollector({ ...setting, links: { ...setting.links, released } });
  expect(await collector.collect([])).toMatchObject({ blocks: 2 });
});

describe('a spared pin', () => {
  test('keeps its blocks and those of later removals, until it is no longer spared', async () => {
    const { pin, unpin, collector, onDisk } = setUp();
    const later = rawBlock('later');
    for (const row of [await pin(junk), await pin(...dag), await pin(later)]) await unpin(row);
    await collector.collect([cid]);
    expect(onDisk([junk, ...dag, later])).toEqual([false, true, true, true]);
    expect(await collector.collect([])).toMatchObject({ blocks: 3 });
  });

  test('is walked if this process has not removed it', async () => {
    const { litter, collector, onDisk } = setUp();
    await litter([...dag, junk]);
    await collector.collect([cid]);
    expect(onDisk([...dag, junk])).toEqual([true, true, false]);
  });

  test('is walked if it was unfinished at its latest removal', async () => {
    const { pin, unpin, queue, litter, collector, onDisk, table, store } = setUp();
    await unpin(await pin(...dag));
    await collectGarbage({ table, store });
    await litter(dag);
    await unpin(queue(root));
    await collector.collect([cid]);
    expect(onDisk(dag)).toEqual([true, true]);
  });

  test('is walked if a collection has passed its removal', async () => {
    const { pin, unpin, litter, collector, onDisk } = setUp();
    await unpin(await pin(...dag));
    await collector.collect([]);
    await litter(dag);
    await collector.collect([cid]);
    expect(onDisk(dag)).toEqual([true, true]);
  });
});

describe('the files are scanned for orphans', () => {
  test('once, before the first page of loose roots', async () => {
    const { disk, collector } = setUp();
    disk.set(keyOf(junk), junk.bytes);
    expect((await collector.looseRoots(0)).cids).toContain(`${junk.cid}`);
    disk.set(keyOf(leaf), leaf.bytes);
    expect((await collector.looseRoots(0)).cids).not.toContain(`${leaf.cid}`);
    expect(await collector.collect([])).toMatchObject({ blocks: 1 });
  });

  test('again after a scan has failed', async () => {
    const { disk, collector, failOnce } = setUp();
    disk.set(keyOf(junk), junk.bytes);
    failOnce('keys', 'EIO');
    await expect(collector.looseRoots(0)).rejects.toThrow('EIO');
    expect((await collector.looseRoots(0)).cids).toContain(`${junk.cid}`);
  });

  test.each([
    ['EIO', 51],
    ['ENOSPC', 1],
  ])('again after a deletion has failed with %s, which leaves %i blocks', async (code, left) => {
    const { litter, collector, failOnce, disk } = setUp();
    await litter(many);
    failOnce('remove', code);
    await expect(collector.collect([])).rejects.toThrow();
    expect(disk.size).toBe(left);
    expect(await collector.collect([])).toMatchObject({ blocks: left });
  });
});

test('a discarded lease takes its unflushed blocks along, and only its own', async () => {
  const setting = setUp();
  const { store, table, pin, hold, litter, disk } = setting;
  await pin(leaf);
  await hold(-3, [root]);
  await litter([junk]);
  for (const block of [...dag, ...many]) await store.put(-2, keyOf(block), block.bytes);
  await discardGcLease(setting, -2);
  expect(new Set(disk.keys())).toEqual(new Set([...dag, junk].map(keyOf)));
  await hold(-4, [...dag, junk]);
  expect(table.heldOnlyBy(-4)).toEqual([keyOf(junk)]);
});

test('the table lists as garbage exactly what no pin needs and no lease holds', async () => {
  const { pin, hold, litter, table, queue } = setUp();
  const other = rawBlock('other');
  await litter([other]);
  await pin(leaf);
  await hold(queue(root).id, [root]);
  await litter([junk]);
  const keys = [other, leaf, root, junk].map(keyOf);
  expect(keys.map((key) => table.isGarbage(key))).toEqual([true, false, false, true]);
  expect(keys.map((key) => table.refers(key))).toEqual([false, true, true, false]);
  expect(table.unreferenced(1)).toEqual({ keys: [keyOf(junk)], next: null });
  await table.remove(queue(root).id);
  expect(table.isGarbage(keyOf(root))).toBe(true);
});

test.each(['completed', 'removed'])(
  'orphans that a pin needs are held until the last unfinished pin is %s',
  async (how) => {
    const { pin, hold, queue, table, rows } = setUp();
    const last = rawBlock('last');
    await hold(orphansGcLease, [leaf, junk]);
    const { id } = queue(last);
    await pin(leaf);
    expect(rows('holds WHERE holder >= 0')).toBe(2);
    await (how === 'completed' ? pin(last) : table.remove(id));
    expect(table.heldOnlyBy(orphansGcLease)).toEqual([keyOf(junk)]);
    expect(rows('holds WHERE holder >= 0')).toBe(1);
  },
);

test('a pin that is made in one transaction takes its orphans over too', async () => {
  const setting = setUp();
  const { hold, table } = setting;
  await hold(orphansGcLease, [leaf, junk]);
  const trace = await traceDag(setting, leaf.cid, { gcLease: -1 });
  expect(await table.completeNew(trace, 0, () => undefined)).toEqual(table.find(`${leaf.cid}`));
  expect(setting.rows('holds WHERE holder >= 0')).toBe(1);
});
