import { once } from 'node:events';
import {
  globSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { present } from '#base/assert.ts';
import type { AddEntry, ContentEngine } from '#content/api.ts';
import { readCar } from '#content/ipld/car-file.ts';
import type { EngineEvent } from '#content/thread/embedded-engine.ts';
import {
  bytesOf,
  entriesOf,
  nobodysCid,
  pinHere,
  pinStatus,
  readAll,
} from '../../../conformance/content.ts';
import { embeddedBlocks } from '../../../e2e/stored-blocks.ts';
import { until } from '../../cluster/mesh/cluster.ts';
import { rawBlock } from '../dag-blocks.ts';
import {
  createEnginePlace,
  distinctBlocks,
  type EngineFixture,
  meet,
  whenAll,
} from '../engine-fixture.ts';

const noProgress = (): void => undefined;
let place: EngineFixture;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

const keysIn = (dir: string): string[] => embeddedBlocks(dir).keys();
const bytesIn = (dir: string, key: string): Buffer => present(embeddedBlocks(dir).read(key), key);

/** Changes one byte in the middle of the block. */
function flip(dir: string, key: string): void {
  const bytes = bytesIn(dir, key);
  const at = Math.floor(bytes.length / 2);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  embeddedBlocks(dir).overwrite(key, bytes);
}

async function* oneFile(megabytes: number, seed = 0): AsyncGenerator<AddEntry> {
  yield { path: 'file', content: distinctBlocks(megabytes, seed) };
}

describe('durability', () => {
  test('pins, identity and blocks outlive the process; leftovers of a crash are removed', async () => {
    const first = await place.openHere('a');
    const { peerId } = first.engine.provider();
    const item = await first.engine.add(entriesOf({ 'd/f': bytesOf(1, 2_000_000) }), noProgress);
    await first.stop();
    await mkdir(join(first.dir, 'blocks/tmp'), { recursive: true });
    await writeFile(join(first.dir, 'blocks/tmp', '77'), 'half a block');
    const second = await place.openHere('a');
    expect(second.engine.provider().peerId).toBe(peerId);
    expect(await second.engine.verify(item.cid)).toMatchObject({ blocks: item.blocks });
    expect(await second.engine.pins()).toMatchObject([{ cid: item.cid, state: 'pinned' }]);
    expect(readdirSync(join(second.dir, 'blocks/tmp'))).toEqual([]);
  });

  test('a block file without a record is not trusted and goes with the next collection', async () => {
    const source = await place.openHere('a');
    const item = await source.engine.add(entriesOf({ f: bytesOf(2, 500) }), noProgress);
    const key = present(keysIn(source.dir)[0], 'the block');
    const target = await place.openHere('b');
    const copied = embeddedBlocks(target.dir).pathOf(key);
    await mkdir(join(copied, '..'), { recursive: true });
    writeFileSync(copied, bytesIn(source.dir, key).subarray(0, 100)); // torn: never made durable
    meet(target, source);
    await pinHere(target.engine, item.cid);
    expect(await target.engine.verify(item.cid)).toEqual({ blocks: 1, bytes: 500 });
    writeFileSync(copied.replace('BCIQ', 'BCIX'), 'stray');
    await target.engine.collectGarbage();
    expect(keysIn(target.dir)).toEqual([key]);
  });

  test('blocks outlive their table: none is collected before its pin is whole again', async () => {
    const first = await place.openHere('a');
    const one = await first.engine.add(entriesOf({ f: bytesOf(11, 2_500_000) }), noProgress);
    const two = await first.engine.add(entriesOf({ f: bytesOf(12, 2_500_000) }), noProgress);
    const files = keysIn(first.dir);
    await first.stop();
    for (const end of ['', '-wal', '-shm'])
      rmSync(join(first.dir, `content.sqlite${end}`), { force: true });
    const second = await place.openHere('a');
    expect(second.found).toEqual([files.length]);
    await second.engine.collectGarbage();
    await second.stop();
    const third = await place.openHere('a');
    expect(third.found).toEqual([]);
    await third.engine.collectGarbage();
    expect(keysIn(third.dir)).toEqual(files);
    await pinHere(third.engine, one.cid); // nobody else has it
    await pinHere(third.engine, two.cid);
    expect(await third.engine.verify(two.cid)).toMatchObject({ blocks: two.blocks });
    // From here on they are like all others.
    await third.engine.unpin(one.cid);
    expect(await third.engine.collectGarbage()).toMatchObject({ blocks: one.blocks });
    expect(await third.engine.verify(two.cid)).toMatchObject({ blocks: two.blocks });
  });

  test('blocks that are newer than their table, an older copy of it, stay for their pins', async () => {
    const first = await place.openHere('a');
    const one = await first.engine.add(entriesOf({ f: bytesOf(11, 500_000) }), noProgress);
    await first.stop();
    const table = join(first.dir, 'content.sqlite');
    const copy = readFileSync(table);
    const second = await place.openHere('a');
    const two = await second.engine.add(entriesOf({ f: bytesOf(12, 500_000) }), noProgress);
    await second.stop();
    const files = keysIn(first.dir);
    writeFileSync(table, copy);
    const third = await place.openHere('a');
    expect(third.found).toEqual([two.blocks]);
    await third.engine.collectGarbage();
    expect(keysIn(third.dir)).toEqual(files);
    await pinHere(third.engine, two.cid); // nobody else has it
    expect(await third.engine.verify(one.cid)).toMatchObject({ blocks: one.blocks });
    await third.stop();
    expect((await place.openHere('a')).found).toEqual([]);
  });

  test('a disk that is mounted on the folder late keeps its blocks, and is used from then on', async () => {
    const first = await place.openHere('a');
    const item = await first.engine.add(entriesOf({ f: bytesOf(11, 500_000) }), noProgress);
    await first.stop();
    const files = keysIn(first.dir);
    renameSync(first.dir, `${first.dir}-disk`);
    const second = await place.open('a');
    expect(await second.engine.pins()).toEqual([]);
    renameSync(first.dir, `${first.dir}-hidden`);
    renameSync(`${first.dir}-disk`, first.dir);
    await expect(second.engine.collectGarbage()).rejects.toThrow('replaced by another folder');
    expect(keysIn(first.dir)).toEqual(files);
    await vi.waitFor(
      async () => expect(await second.engine.pins()).toMatchObject([{ cid: item.cid }]),
      30_000,
    );
  });

  test('a pin under way when the process ends goes on after the restart', async () => {
    const source = await place.openHere('a');
    const item = await source.engine.add(oneFile(3), noProgress);
    const target = await place.openHere('b');
    const waiting = pinStatus(target.engine, item.cid, (s) => s.state === 'unavailable');
    target.engine.pin(item.cid);
    await waiting;
    await target.stop();
    const again = await place.openHere('b');
    const done = pinStatus(again.engine, item.cid, (s) => s.state === 'pinned');
    meet(again, source);
    expect((await done).blocks).toBe(item.blocks);
  });
});

test('content that is unpinned and pinned again at once stays whole', async () => {
  const { engine } = await place.openHere('a');
  const files = Object.fromEntries(
    Array.from({ length: 3000 }, (_, i) => [`d/${i}`, bytesOf(i, 9)]),
  );
  const item = await engine.add(entriesOf(files), noProgress);
  engine.unclaimAdded([item.cid]);
  await engine.unpin(item.cid);
  const done = pinStatus(engine, item.cid, ({ state }) => state === 'pinned');
  engine.pin(item.cid);
  await engine.collectGarbage();
  expect(await done).toMatchObject({ blocks: item.blocks });
  // Also where the collection comes between the two.
  await engine.unpin(item.cid);
  await engine.collectGarbage([item.cid]);
  expect(await engine.usage()).toMatchObject({ blocks: item.blocks });
  await engine.unpin(item.cid);
  await engine.collectGarbage();
  expect(await engine.usage()).toMatchObject({ blocks: 0 });
});

test("content that is already here is pinned again, even above the store's limit", async () => {
  const first = await place.openHere('a');
  const item = await first.engine.add(entriesOf({ f: bytesOf(1, 2_000_000) }), noProgress);
  await first.stop();
  const { engine } = await place.openHere('a', { storeBytesMax: 1_000_000 });
  await engine.unpin(item.cid);
  const done = pinStatus(engine, item.cid, ({ state }) => ['pinned', 'failed'].includes(state));
  engine.pin(item.cid);
  expect(await done).toMatchObject({ state: 'pinned', blocks: item.blocks });
  expect(await engine.verify(item.cid)).toMatchObject({ blocks: item.blocks });
});

test('unpinned roots are listed as abandoned, until a pin needs them or they are collected', async () => {
  const { engine } = await place.openHere('a');
  const whole = await engine.add(entriesOf({ 'd/f': bytesOf(1, 900) }), noProgress);
  const part = await engine.add(entriesOf({ f: bytesOf(1, 900) }), noProgress);
  const dagCbor = 'bafyreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku';
  const cids = [whole.cid, part.cid, nobodysCid(1), dagCbor];
  expect(await engine.abandoned(cids)).toEqual([]);
  engine.unclaimAdded([whole.cid, part.cid]);
  await engine.unpin(part.cid);
  expect(await engine.abandoned(cids)).toEqual([]);
  await engine.unpin(whole.cid);
  expect(await engine.abandoned(cids)).toEqual([whole.cid, part.cid]);
  await engine.collectGarbage();
  expect(await engine.abandoned(cids)).toEqual([]);
});

const exported = (engine: ContentEngine, cids: readonly string[]) =>
  engine.exportCar(cids, { timeoutMs: 60_000 });

test('an export has all blocks of its pins, also of those that are removed meanwhile', async () => {
  const { engine } = await place.open('a');
  const one = await engine.add(oneFile(8, 1), noProgress);
  const two = await engine.add(oneFile(8, 2), noProgress);
  const cids = [one.cid, nobodysCid(1), two.cid];
  const held = [one.cid, two.cid];
  engine.unclaimAdded(held);
  const car = exported(engine, cids);
  async function* removing(): AsyncGenerator<Uint8Array> {
    let isFirst = true;
    for await (const bytes of car) {
      if (isFirst) for (const cid of held) await engine.unpin(cid);
      if (isFirst) await engine.collectGarbage();
      isFirst = false;
      yield bytes;
    }
  }
  const facts = await readCar(removing(), async () => undefined);
  expect(facts).toMatchObject({ roots: held, blocks: one.blocks + two.blocks });
  await engine.collectGarbage();
  expect(await engine.usage()).toMatchObject({ blocks: 0 });
});

test('an export fetches what is not here, and goes on after a pin that nobody has whole', async () => {
  const source = await place.openHere('a');
  const away = await source.engine.add(oneFile(2, 1), noProgress);
  const target = await place.openHere('b');
  const { engine } = target;
  const spoilt = await engine.add(oneFile(2, 2), noProgress);
  // The file's root stays: the export finds out in the middle.
  for (const key of keysIn(target.dir))
    if (bytesIn(target.dir, key).length > 500_000) flip(target.dir, key);
  const here = await engine.add(oneFile(2, 3), noProgress);
  meet(target, source);
  const otherKind = 'bafyreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku';
  const cids = [spoilt.cid, otherKind, away.cid, here.cid];
  const { roots } = await readCar(exported(engine, cids), async () => undefined);
  expect(roots).toEqual([away.cid, here.cid]);
});

describe('damage', () => {
  test.each([
    ['a flipped byte', flip],
    [
      'a truncated file',
      (dir: string, key: string) => truncateSync(embeddedBlocks(dir).pathOf(key), 10),
    ],
  ])('%s is found by verify, told, and mended from a provider', async (_, harm) => {
    const source = await place.openHere('a');
    const item = await source.engine.add(oneFile(2), noProgress);
    const target = await place.openHere('b');
    meet(target, source);
    await pinHere(target.engine, item.cid);
    harm(target.dir, present(embeddedBlocks(target.dir).fileKeys()[1], 'a leaf'));
    const mended = pinStatus(target.engine, item.cid, (s) => s.state === 'pinned');
    expect(await target.engine.prove(item.cid, 0, 'n')).toHaveLength(64);
    await expect(target.engine.verify(item.cid)).rejects.toMatchObject({ code: 'damaged' });
    await mended;
    expect(await target.engine.verify(item.cid)).toMatchObject({ blocks: item.blocks });
    expect(target.damage).toMatchObject([{ what: 'block' }]);
  });

  test('a truncated host key is reported and replaced, and the content stays', async () => {
    const first = await place.openHere('a');
    const item = await first.engine.add(oneFile(2), noProgress);
    await first.stop();
    truncateSync(join(first.dir, 'host.key'), 10);
    const second = await place.openHere('a');
    expect(second.damage).toMatchObject([{ what: 'host-key' }]);
    expect(await second.engine.verify(item.cid)).toMatchObject({ blocks: item.blocks });
  });

  test('a damaged block is never read out: it comes from a provider, or nothing does', async () => {
    const bytes = bytesOf(5, 2_500_000);
    const source = await place.openHere('a');
    const item = await source.engine.add(entriesOf({ f: bytes }), noProgress);
    const target = await place.openHere('b');
    meet(target, source);
    await pinHere(target.engine, item.cid);
    const read = () => readAll(target.engine.cat(item.cid, '', { timeoutMs: 60_000 }));
    const mended = pinStatus(target.engine, item.cid, (s) => s.state === 'pinned');
    for (const key of keysIn(target.dir)) flip(target.dir, key);
    expect((await read()).equals(bytes)).toBe(true);
    await mended;
    expect(await target.engine.verify(item.cid)).toMatchObject({ blocks: item.blocks });
    target.engine.setProviders([]);
    await source.stop();
    for (const key of keysIn(target.dir)) flip(target.dir, key);
    await expect(read()).rejects.toMatchObject({ code: 'unavailable' });
    expect((await target.engine.pins())[0]?.state).not.toBe('pinned');
  });

  test.each([
    ['flipped', flip],
    ['gone', (dir: string, key: string) => embeddedBlocks(dir).remove(key)],
  ])('the same bytes added again mend blocks that were %s', async (_, harm) => {
    const { engine, dir } = await place.openHere('a');
    const tree = { 'd/a': bytesOf(6, 2_500_000), 'd/b': bytesOf(7, 100) };
    const item = await engine.add(entriesOf(tree), noProgress);
    for (const key of keysIn(dir)) harm(dir, key);
    const again = await engine.add(entriesOf(tree), noProgress);
    expect(again).toEqual({ ...item, isNew: false });
    expect(await engine.verify(item.cid)).toMatchObject({ blocks: item.blocks });
    expect(await engine.pins()).toMatchObject([{ cid: item.cid, state: 'pinned' }]);
    const read = await readAll(engine.cat(item.cid, 'a', { timeoutMs: 60_000 }));
    expect(read.equals(tree['d/a'])).toBe(true);
  });

  test('damage that is found in one pin has the pins that share it hashed and fetched again', async () => {
    const source = await place.openHere('a');
    const shared = bytesOf(8, 2_500_000);
    const one = await source.engine.add(entriesOf({ 'd/s': shared }), noProgress);
    const two = await source.engine.add(
      entriesOf({ 'd/s': shared, 'd/t': bytesOf(9, 9) }),
      noProgress,
    );
    const target = await place.openHere('b');
    meet(target, source);
    await pinHere(target.engine, one.cid);
    await pinHere(target.engine, two.cid);
    const first = rawBlock(shared.subarray(0, 1024 * 1024));
    for (const key of keysIn(target.dir)) flip(target.dir, key);
    const mended = whenAll(target.engine, [one.cid, two.cid], ({ state }) => state === 'pinned');
    await target.engine.block({ cid: `${first.cid}`, root: one.cid }, { timeoutMs: 60_000 });
    await mended;
    for (const { cid, blocks } of [one, two])
      expect(await target.engine.verify(cid)).toMatchObject({ blocks });
  });

  test('a table that has lost the row of a needed block is rebuilt, and the pin is no copy', async () => {
    const { engine, dir, stop } = await place.openHere('a');
    const item = await engine.add(oneFile(3), noProgress);
    await stop();
    const db = new DatabaseSync(join(dir, 'content.sqlite'));
    db.exec('DELETE FROM blocks WHERE id = (SELECT max(id) FROM blocks WHERE bytes > 1000000)');
    db.close();
    const again = await place.openHere('a');
    expect(again.damage).toMatchObject([{ detail: expect.stringContaining('is rebuilt') }]);
    await expect(again.engine.verify(item.cid)).rejects.toMatchObject({ code: 'not-found' });
    expect((await again.engine.pins())[0]?.state).not.toBe('pinned');
  });

  test('a damaged block is not taken over by whoever fetches from here', async () => {
    const source = await place.openHere('a');
    const item = await source.engine.add(oneFile(1), noProgress);
    flip(source.dir, present(keysIn(source.dir)[0], 'the block'));
    const target = await place.openHere('b', { stallMs: 700 });
    meet(target, source);
    const failed = pinStatus(target.engine, item.cid, (s) => s.attempts > 0);
    target.engine.pin(item.cid);
    expect(['failed', 'unavailable']).toContain((await failed).state);
  });
});

describe('lanes', () => {
  test('many dead pins do not hold up live ones', async () => {
    const source = await place.openHere('a');
    const live: string[] = [];
    for (let i = 0; i < 10; i++) {
      const item = await source.engine.add(entriesOf({ f: bytesOf(100 + i, 50_000) }), noProgress);
      live.push(item.cid);
    }
    const target = await place.openHere('b');
    meet(target, source);
    for (let i = 0; i < 1000; i++) target.engine.pin(nobodysCid(i));
    const done = whenAll(target.engine, live, (s) => s.state === 'pinned');
    for (const cid of live) target.engine.pin(cid);
    await done;
    const states = await target.engine.pins(null, 2000);
    expect(states.filter((s) => s.state === 'pinned')).toHaveLength(10);
    expect(states).toHaveLength(1010);
  });
});

describe('a full disk', () => {
  /** So much room, of which 10 MiB are the reserve. */
  const smallDisk = (megabytes: number) => ({
    reserveBytes: 10 * 1024 * 1024,
    diskFree: (dir: string) => {
      const stored = globSync(join(dir, '*/*')).reduce((sum, path) => sum + statSync(path).size, 0);
      return megabytes * 1024 * 1024 - stored;
    },
  });

  test('an add that would touch the reserve is refused with numbers and leaves nothing', async () => {
    const small = await place.openHere('a', smallDisk(40));
    const before = await small.engine.add(entriesOf({ f: bytesOf(1, 1000) }), noProgress);
    await expect(small.engine.add(oneFile(60), noProgress)).rejects.toMatchObject({
      code: 'disk-full',
      message: expect.stringMatching(/^\d+ bytes do not fit: \d+ bytes free, \d+ bytes reserved$/),
    });
    expect(await small.engine.usage()).toMatchObject({ blocks: 1, bytesStored: 1000 });
    expect(await readAll(small.engine.cat(before.cid, '', { timeoutMs: 30_000 }))).toHaveLength(
      1000,
    );
    await small.engine.add(entriesOf({ g: bytesOf(2, 1000) }), noProgress);
  });

  test('a pin that does not fit fails before it is fetched; the engine goes on', async () => {
    const source = await place.openHere('a');
    const big = await source.engine.add(oneFile(60), noProgress);
    const little = await source.engine.add(oneFile(1, 7), noProgress);
    const target = await place.openHere('b', smallDisk(40));
    meet(target, source);
    const failed = pinStatus(target.engine, big.cid, (s) => s.state === 'failed');
    target.engine.pin(big.cid);
    expect((await failed).lastError).toMatch(/^disk-full: \d+ bytes do not fit/);
    await pinHere(target.engine, little.cid);
    expect((await target.engine.usage()).blocks).toBe(1);
  });
});

describe('the thread', () => {
  test('its death rejects what is pending, is reported, and a new one goes on', async () => {
    const { engine, worker, events } = await place.open('a');
    const item = await engine.add(entriesOf({ f: bytesOf(3, 1000) }), noProgress);
    let went = false;
    const endless = async function* (): AsyncGenerator<AddEntry> {
      const content = async function* () {
        for (let i = 0; !went; i++) yield* distinctBlocks(1, i);
      };
      yield { path: 'endless', content: content() };
    };
    const adding = engine.add(endless(), noProgress).finally(() => {
      went = true;
    });
    const settled = Promise.allSettled([adding, engine.usage()]);
    void worker().terminate();
    await settled;
    await expect(adding).rejects.toMatchObject({ code: 'unavailable' });
    await expect(engine.usage()).rejects.toMatchObject({ code: 'unavailable' });
    await expect
      .poll(() => events.map((event) => event.type), { timeout: 60_000 })
      .toEqual(['content-died', 'content-restarted']);
    expect(await engine.verify(item.cid)).toMatchObject({ blocks: 1 });
    // What the add had stored is garbage now and goes.
    await engine.collectGarbage();
    expect(await engine.usage()).toMatchObject({ blocks: 1 });
  });

  test('an address that the thread finds later is reported like the first one', async () => {
    const { engine, worker, events } = await place.open('a');
    const provider = { ...engine.provider(), addresses: ['/ip4/10.0.0.5/tcp/4102'] };
    worker().emit('message', { type: 'content-moved', provider });
    expect(engine.provider()).toEqual(provider);
    expect(events).toEqual([{ type: 'content-moved', provider }]);
  });

  test('an add is refused while no thread runs, also a large one', async () => {
    const { engine, worker, events } = await place.open('a');
    await worker().terminate();
    expect(events.map(({ type }) => type)).toEqual(['content-died']);
    await expect(engine.add(oneFile(6), noProgress)).rejects.toMatchObject({ code: 'unavailable' });
  });

  test('a removed pin causes no further events', async () => {
    const { engine } = await place.open('a');
    const told: string[] = [];
    engine.pin(nobodysCid(1));
    await new Promise(setImmediate); // pins of one turn are handed over together after it
    await engine.unpin(nobodysCid(1));
    engine.onPinChange(({ cid }) => told.push(cid));
    engine.pin(nobodysCid(2));
    await until(() => told.includes(nobodysCid(2)));
    expect(told).not.toContain(nobodysCid(1));
  });

  test('a bad network key refuses to start; nothing is restarted', async () => {
    const events: EngineEvent[] = [];
    const opening = place.open('a', { networkKey: 'no key' }, events);
    await expect(opening).rejects.toMatchObject({ code: 'bad-request' });
    expect(events).toEqual([]);
  });

  test('a first start that fails is reported with its reason, and is tried again', async () => {
    const events: EngineEvent[] = [];
    const other = createServer().listen(0, '127.0.0.1');
    await once(other, 'listening');
    const { port } = other.address() as AddressInfo;
    const listen = [`/ip4/127.0.0.1/tcp/${port}`];
    await expect(place.open('a', { listen }, events)).rejects.toThrow(/EADDRINUSE|in use/);
    await until(() => events.length > 0);
    expect(events[0]).toMatchObject({
      type: 'content-died',
      error: expect.stringMatching(`${port}`),
    });
    other.close();
    await until(() => events.some(({ type }) => type === 'content-restarted'));
  });

  test('after the stop, every call fails with that cause', async () => {
    const { engine, stop } = await place.open('a');
    await stop();
    await expect(engine.usage()).rejects.toMatchObject({ code: 'stopped' });
  });

  test('an add whose upload stalls during the stop says that the agent stops', async () => {
    const { engine, stop } = await place.open('a');
    const reading = Promise.withResolvers<void>();
    const resumed = Promise.withResolvers<void>();
    async function* stalling(): AsyncGenerator<Uint8Array> {
      for (let i = 0; i < 4; i++) yield bytesOf(i, 2 ** 20);
      reading.resolve();
      await resumed.promise;
    }
    async function* entries() {
      yield { path: 'f', content: stalling() };
    }
    const failure = engine.add(entries(), noProgress).catch((thrown: unknown) => thrown);
    await reading.promise;
    await stop();
    resumed.resolve();
    expect(await failure).toMatchObject({ code: 'stopped', message: 'the agent is stopping' });
  });

  test('another network key keeps a host out', async () => {
    const source = await place.open('a');
    const item = await source.engine.add(entriesOf({ f: bytesOf(4, 10) }), noProgress);
    const stranger = await place.open('b', { networkKey: '01'.repeat(32) });
    stranger.engine.setProviders([source.engine.provider()]);
    const reading = readAll(stranger.engine.cat(item.cid, '', { timeoutMs: 4000 }));
    await expect(reading).rejects.toMatchObject({ code: 'unavailable' });
    const told = () => source.events.find(({ type }) => type === 'content-stranger');
    await until(() => told() !== undefined);
    expect(told()).toMatchObject({ last: { code: 'handshake-failed', peer: null } });
  });
});

describe('network keys', () => {
  const [old, next] = ['ef'.repeat(32), '01'.repeat(32)] as const;
  const both = { sending: old, accepted: [next, old] };

  test('another one is accepted from the moment it is set, and refused again when it is dropped', async () => {
    const source = await place.open('a');
    const item = await source.engine.add(entriesOf({ f: bytesOf(6, 1000) }), noProgress);
    const reader = await place.open('b', { networkKey: next });
    const provider = () => source.engine.provider();
    await source.engine.setNetworkKeys(both);
    source.engine.setProviders([reader.engine.provider()]);
    reader.engine.setProviders([provider()]);
    const reading = reader.engine.cat(item.cid, '', { timeoutMs: 30_000 });
    expect((await readAll(reading)).length).toBe(1000);
    await source.engine.setNetworkKeys({ sending: old, accepted: [old] });
    await reader.stop();
    const again = await place.open('c', { networkKey: next });
    source.engine.setProviders([again.engine.provider()]);
    again.engine.setProviders([provider()]);
    const refused = again.engine.cat(item.cid, '', { timeoutMs: 4000 });
    await expect(readAll(refused)).rejects.toMatchObject({ code: 'unavailable' });
  });
});

describe('admission', () => {
  test('a host that belongs to no member gets no block, and the listener reports it', async () => {
    const source = await place.openHere('a');
    const item = await source.engine.add(entriesOf({ f: bytesOf(5, 1000) }), noProgress);
    const stranger = await place.openHere('b');
    stranger.engine.setProviders([source.engine.provider()]);
    const reading = readAll(stranger.engine.cat(item.cid, '', { timeoutMs: 6000 }));
    await expect(reading).rejects.toMatchObject({ code: 'unavailable' });
    const { peerId } = stranger.engine.provider();
    await until(() => source.refused.length > 0);
    expect(source.refused[0]).toMatchObject({ code: 'not-a-member', peer: peerId });
  });

  test('a host waits until it is listed as a provider, and is cut off once it is not', async () => {
    const source = await place.openHere('a');
    const one = await source.engine.add(entriesOf({ f: bytesOf(6, 1000) }), noProgress);
    const two = await source.engine.add(entriesOf({ f: bytesOf(7, 1000) }), noProgress);
    const target = await place.openHere('b');
    target.engine.setProviders([source.engine.provider()]);
    const reading = readAll(target.engine.cat(one.cid, '', { timeoutMs: 20_000 }));
    source.engine.setProviders([target.engine.provider()]);
    expect(await reading).toHaveLength(1000);
    source.engine.setProviders([]);
    const again = readAll(target.engine.cat(two.cid, '', { timeoutMs: 6000 }));
    await expect(again).rejects.toMatchObject({ code: 'unavailable' });
  });
});

test('two pins of overlapping content, unpinned and collected while fetching, stay whole', async () => {
  const source = await place.openHere('a');
  const shared = bytesOf(200, 4_000_000);
  const one = await source.engine.add(
    entriesOf({ 'x/s': shared, 'x/1': bytesOf(1, 9) }),
    noProgress,
  );
  const two = await source.engine.add(
    entriesOf({ 'x/s': shared, 'x/2': bytesOf(2, 9) }),
    noProgress,
  );
  const target = await place.openHere('b');
  meet(target, source);
  const done = pinHere(target.engine, two.cid);
  let fetching = true;
  const churn = (async () => {
    while (fetching) {
      target.engine.pin(one.cid);
      await target.engine.collectGarbage();
      await target.engine.unpin(one.cid);
    }
  })();
  await done;
  fetching = false;
  await churn;
  await target.engine.collectGarbage();
  expect(await target.engine.verify(two.cid)).toMatchObject({ blocks: two.blocks });
  expect((await target.engine.usage()).blocks).toBe(two.blocks);
});
