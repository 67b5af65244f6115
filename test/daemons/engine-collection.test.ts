/** Garbage collection in a real kubo, by the agent and by a user. Judged by kubo's files. */
import { globSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { decode } from '@ipld/dag-pb';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { bytesOf, entriesOf, nobodysCid, pinHere, readAll } from '../conformance/content.ts';
import { linkTo } from './kubo-engines.ts';
import { add, type KuboStore, kuboEngines, openKuboStore, poll, stateOf } from './kubo-store.ts';

const soon = { timeoutMs: 30_000 };

describe.each(kuboEngines)('the engine %s', (name) => {
  let store: KuboStore;

  beforeAll(async () => {
    store = await openKuboStore(name);
  });
  afterAll(() => store.lab.close());

  const missingOf = (blocks: string[]): string[] => blocks.filter((cid) => !store.fileOf(cid));

  async function garbage(seed: number, bytes?: number): Promise<string> {
    const cid = await add(store.engine, seed, bytes);
    await store.engine.unpin(cid);
    return cid;
  }

  /** Waits until a collection of the agent has deleted this block. */
  const collected = (cid: string, spared: string[] = []) =>
    poll(async () => {
      await store.engine.collectGarbage(spared);
      return store.fileOf(cid);
    }).toBe('');

  /** An add of five blocks that waits before its last byte. Resolves when kubo has two. */
  async function pausedAdd(seed: number) {
    const cid = await add(store.plain, seed, 4 * 1024 * 1024);
    const car = await readAll(store.plain.car(cid, soon));
    const resumed = Promise.withResolvers<void>();
    async function* parts(): AsyncGenerator<Uint8Array> {
      yield car.subarray(0, -1);
      await resumed.promise;
      yield car.subarray(-1);
    }
    const added = store.engine.addCar(parts(), () => undefined);
    // The CAR has the leaves first, and the last megabyte of a stream waits for more.
    const root = decode(await store.plain.block({ cid, root: cid }, soon));
    const leaves = root.Links.slice(0, 2).map(({ Hash }) => `${Hash}`);
    await poll(() => missingOf(leaves)).toEqual([]);
    const finish = async () => {
      resumed.resolve();
      await added;
      return store.engine.verify(cid);
    };
    return { leaves, finish };
  }

  test('keeps the blocks of unfinished pins and spared removals when it collects', async () => {
    const { engine, kubo, lab } = store;
    const tree = { 'f/a': bytesOf(1, 1000), 'f/b': bytesOf(2, 1000) };
    const folder = (await engine.add(entriesOf(tree), () => undefined)).cid;
    engine.unclaimAdded([folder]);
    const [, wanted = '', unwanted = ''] = await store.blocksOf(folder);
    const file = join(lab.base, 'incomplete.json');
    writeFileSync(file, JSON.stringify([{ '/': wanted }, { '/': nobodysCid(1) }]));
    const incomplete = await kubo.ipfs('dag', 'put', file);
    engine.pin(incomplete);
    onTestFinished(() => engine.unpin(incomplete));
    await poll(() => stateOf(engine, incomplete)).toBe('unavailable');
    await engine.unpin(folder);
    await collected(unwanted);
    expect(missingOf([incomplete, wanted])).toEqual([]);

    // A holder spares its newest removals.
    const due = await garbage(4);
    const spared = await garbage(3);
    await collected(due, [spared]);
    expect(missingOf([incomplete, wanted, spared])).toEqual([]);
  });

  test("in a user's kubo, protects a removed copy until its own collection", async () => {
    const { engine, kubo, rpc } = store;
    engine.setKubo({ ...linkTo(kubo.url), ownsRepo: false });
    onTestFinished(() => engine.setKubo(linkTo(kubo.url)));
    const cid = await add(engine, 5, 1_200_000);
    const blocks = await store.blocksOf(cid);
    await engine.unpin(cid);
    await rpc('repo/gc');
    await engine.collectGarbage([cid]);
    await rpc('repo/gc');
    await engine.collectGarbage();
    expect(missingOf(blocks)).toEqual([]);
    expect(await rpc('pin/ls?type=recursive&stream=true')).not.toMatch(/baguqea|bellwether/);
    await rpc('repo/gc');
    expect(missingOf(blocks)).toEqual(blocks);
  });

  test("collects a user's kubo on request, and only with that user's consent", async () => {
    const { engine, kubo } = store;
    engine.setKubo({ ...linkTo(kubo.url), ownsRepo: false });
    onTestFinished(() => engine.setKubo(linkTo(kubo.url)));
    const kept = await add(engine, 21);
    const removed = await garbage(22);
    await engine.collectGarbage();
    expect(await engine.reclaim(false)).toEqual({ leftInKubo: true });
    expect(missingOf([kept, removed])).toEqual([]);
    expect(await engine.reclaim(true)).toMatchObject({ leftInKubo: false, unfinished: false });
    expect(missingOf([kept, removed])).toEqual([removed]);
  });

  test('reports what kubo deleted, not what the table gave up', async () => {
    const { engine, kubo } = store;
    const files = (): string[] => globSync(join(kubo.folder, 'blocks', '*', '*.data'));
    const bytesIn = (): number => files().reduce((sum, file) => sum + statSync(file).size, 0);
    async function collect() {
      await engine.collectGarbage();
      return engine.reclaim(true);
    }
    // No collection runs by itself in a user's kubo, so the files show what this one deletes.
    engine.setKubo({ ...linkTo(kubo.url), ownsRepo: false });
    onTestFinished(() => engine.setKubo(linkTo(kubo.url)));
    await collect();
    await store.ipfsAdd(23, 2_000_000, '--pin=false');
    const before = { blocks: files().length, bytes: bytesIn() };
    const freed = await collect();
    expect(freed.blocks).toBe(before.blocks - files().length);
    expect(before.bytes - bytesIn()).toBeGreaterThan(2_000_000);
    expect((freed.bytes ?? 0) / (before.bytes - bytesIn())).toBeCloseTo(1, 2);

    const pinnedByUser = await garbage(24, 900_000);
    await store.rpc(`pin/add?arg=${pinnedByUser}`);
    expect((await collect()).bytes).toBeLessThan(10_000);
    expect(missingOf([pinnedByUser])).toEqual([]);
  });

  test('a long collection on demand is reported, gives way to an add, and then ends', async () => {
    const { engine } = store;
    let collections = 0;
    const restore = await store.intercept(async (url) => {
      if (!url.includes('repo/gc') || collections++ > 0) return undefined;
      return Promise.withResolvers<string>().promise;
    }, false);
    onTestFinished(restore);
    const cid = await garbage(25);
    await engine.collectGarbage();
    const reclaimed = engine.reclaim(true);
    const told = () => store.eventsOf('content-collecting').at(-1);
    await poll(told).toMatchObject({ isCollecting: true });
    const added = await add(engine, 26);
    expect(await reclaimed).toMatchObject({ unfinished: false });
    expect(told()).toMatchObject({ isCollecting: false });
    expect(missingOf([cid, added])).toEqual([cid]);
  });

  test('frees space beside a running add, and keeps its blocks', async () => {
    const { finish } = await pausedAdd(6);
    await collected(await garbage(7));
    expect(await finish()).toMatchObject({ blocks: 5 });
  });

  test("protects a slow add from a user's collection", async () => {
    const { leaves, finish } = await pausedAdd(8);
    for (const leaf of leaves) await poll(() => store.rpc('pin/ls?stream=true')).toContain(leaf);
    await store.rpc('repo/gc');
    expect(await finish()).toMatchObject({ blocks: 5 });
  });

  test('fails an add with the cause if kubo loses a block just before the pin', async () => {
    const cid = await add(store.plain, 9);
    const restore = await store.intercept(async (url) => {
      if (url.includes('pin/add')) rmSync(store.fileOf(cid));
      return undefined;
    });
    onTestFinished(restore);
    await expect(add(store.engine, 9)).rejects.toMatchObject({
      code: 'unavailable',
      message: expect.stringContaining('ipfs repo gc'),
    });
    expect(await stateOf(store.engine, cid)).toBeUndefined();
  });

  test("reports no damage when a user's collection interrupts a copy", async () => {
    await store.engine.collectGarbage();
    const cid = await add(store.plain, 10, 600_000);
    let collections = 0;
    const restore = await store.intercept(async (url) => {
      if (url.includes('pin/add') && collections++ === 0) await store.rpc('repo/gc');
      return undefined;
    }, false);
    onTestFinished(restore);
    expect(await pinHere(store.engine, cid)).toMatchObject({ attempts: 1 });
    await store.engine.verify(cid);
    expect([...store.eventsOf('content-damage'), ...store.eventsOf('damage-repaired')]).toEqual([]);
  });

  test('cancels a long collection for an add, and collects when the node is quiet', async () => {
    const begun = Promise.withResolvers<void>();
    let collections = 0;
    const restore = await store.intercept(async (url) => {
      if (!url.includes('repo/gc') || collections++ > 0) return undefined;
      begun.resolve();
      return Promise.withResolvers<string>().promise;
    });
    onTestFinished(restore);
    const cid = await garbage(11);
    const collecting = store.engine.collectGarbage();
    await begun.promise;
    await store.engine.verify(await add(store.engine, 12));
    await collecting;
    await poll(() => store.fileOf(cid)).toBe('');
  });

  test("starts no collection behind a user's slow import, which would block adds", async () => {
    const { engine, kubo, rpc } = store;
    const cid = await garbage(13);
    const headers = { 'content-type': 'multipart/form-data; boundary=b' };
    const slow = request(`${kubo.url}/api/v0/dag/import`, { method: 'POST', headers });
    slow.on('error', () => undefined);
    onTestFinished(() => void slow.destroy());
    slow.write('--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n');
    await poll(() => rpc('diag/cmds')).toContain('"Active":true,"Command":"dag/import"');
    await engine.collectGarbage();
    await add(engine, 14);
    expect(missingOf([cid])).toEqual([]);
    slow.destroy();
    await collected(cid);
  });
});
