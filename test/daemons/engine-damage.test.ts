/** Corrupt and missing blocks in a real kubo. Repairs are judged by reading its files. */
import { readFileSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { bytesOf, entriesOf, pinHere, pinStatus } from '../conformance/content.ts';
import { checkHoles } from '../conformance/holes.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { sampleOf } from '../tables.ts';
import { add, type KuboStore, openKuboStore, poll, stateOf, statusOf } from './kubo-store.ts';

const stores = [
  ['kubo', false],
  ['kubo', true],
  ['ipfs-cluster', true],
] as const;

describe.each(sampleOf(stores, (_, at) => at !== 1))(
  'the engine %s, with HashOnRead %s',
  (name, hashOnRead) => {
    let store: KuboStore;

    beforeAll(async () => {
      store = await openKuboStore(name, hashOnRead);
    });
    beforeEach(() => void store.lab.events.splice(0));
    afterAll(() => store.lab.close());

    const reports = () => ({
      found: store.eventsOf('content-damage').length,
      repaired: store.eventsOf('damage-repaired').length,
    });

    /** Copies a file of one block from the other member, corrupts it, and has the engine find that. */
    async function corruptCopy(seed: number): Promise<string> {
      const cid = await add(store.plain, seed);
      await pinHere(store.engine, cid);
      store.corrupt(cid);
      await expect(store.engine.verify(cid)).rejects.toMatchObject({ code: 'damaged' });
      return cid;
    }

    async function expectRepair(cid: string, seed: number): Promise<void> {
      await poll(() => stateOf(store.engine, cid)).toBe('pinned');
      expect(readFileSync(store.fileOf(cid))).toEqual(bytesOf(seed, 1000));
      expect(reports()).toEqual({ found: 1, repaired: 1 });
    }

    test("keeps a state with holes through kubo's collection", () =>
      checkHoles(store.engine, {
        has: (cid) => store.fileOf(cid) !== '',
        remove: (cid) => rmSync(store.fileOf(cid)),
        collect: () => store.rpc('repo/gc'),
      }));

    test('replaces a corrupt block, and reports the finding and the repair once', async () => {
      await expectRepair(await corruptCopy(1), 1);
    });

    test.each([
      ['corrupt', 2, (cid: string) => store.corrupt(cid)],
      ['missing', 3, (cid: string) => rmSync(store.fileOf(cid))],
    ])("fails a repair with the remedy while a user's root is %s", async (_, seed, damage) => {
      const { engine } = store;
      const theirs = await store.ipfsAdd(seed + 100, 600_000);
      damage(theirs);
      const cid = await corruptCopy(seed);
      await poll(() => statusOf(engine, cid)).toMatchObject({
        state: 'failed',
        attempts: expect.toSatisfy((attempts: number) => attempts >= 2),
        lastError: expect.stringContaining(`run \`ipfs pin rm ${theirs}\``),
      });
      await expect(engine.verify(cid)).rejects.toMatchObject({ code: 'damaged' });
      expect(reports()).toEqual({ found: 1, repaired: 0 });
      await store.rpc(`pin/rm?arg=${theirs}`);
      await expectRepair(cid, seed);
    });

    test.each([
      ['an error in the stream', 4, '{"Hash":"x","Error":"it is in use"}\n', 'it is in use'],
      ['a deletion that did not happen', 5, '{"Hash":"x"}\n', 'corrupt again'],
    ])('does not take %s for a repair', async (_, seed, answer, cause) => {
      const restore = await store.intercept(async (url) =>
        url.includes('block/rm') ? answer : undefined,
      );
      const cid = await corruptCopy(seed);
      await poll(async () => (await statusOf(store.engine, cid))?.lastError).toContain(cause);
      expect(reports()).toEqual({ found: 1, repaired: 0 });
      await restore();
      await expectRepair(cid, seed);
    });

    test('replaces a corrupt root, and protects the copy again', async () => {
      const { engine, plain, rpc, fileOf } = store;
      const cid = await add(plain, 6, 2_200_000);
      await pinHere(engine, cid);
      // The cluster's peer pins the root too.
      if (name === 'ipfs-cluster') await rpc(`pin/add?arg=${cid}`);
      const blocks = await store.blocksOf(cid);
      const before = blocks.map((block) => readFileSync(fileOf(block), 'base64'));
      store.corrupt(cid);
      await expect(engine.verify(cid)).rejects.toMatchObject({ code: 'damaged' });
      await poll(() => stateOf(engine, cid)).toBe('pinned');
      await engine.collectGarbage();
      await rpc('repo/gc');
      expect(blocks.every((block, i) => readFileSync(fileOf(block), 'base64') === before[i])).toBe(
        true,
      );
      expect(await engine.verify(cid)).toMatchObject({ blocks: 4 });
      expect(reports()).toEqual({ found: 1, repaired: 1 });
    });

    test("postpones a repair while a user's pin holds kubo's lock, and names that pin", async () => {
      const theirs = await store.ipfsAdd(110, 600_000, '--pin=false');
      const [, leaf = ''] = await store.blocksOf(theirs);
      await store.rpc(`block/rm?arg=${leaf}`);
      const ended = new AbortController();
      onTestFinished(() => ended.abort());
      const how = { method: 'POST', signal: ended.signal };
      // Its first line of progress comes after half a second, and a repair heeds it after two.
      const pinning = await fetchAsOwner(
        `${store.kubo.url}/api/v0/pin/add?arg=${theirs}&progress=true`,
        how,
      );
      let lines = 0;
      for await (const _ of pinning.body?.values({ preventCancel: true }) ?? [])
        if (++lines > 4) break;
      const cid = await corruptCopy(10);
      await poll(() => statusOf(store.engine, cid)).toMatchObject({
        attempts: expect.toSatisfy((attempts: number) => attempts >= 4),
        lastError: expect.stringContaining(`\`ipfs pin add ${theirs}\` runs`),
      });
      ended.abort();
      await expectRepair(cid, 10);
      expect(store.eventsOf('content-unwritable')).toEqual([]);
    });

    test('never shows content as pinned that was corrupt in kubo before', async () => {
      const { engine } = store;
      const cid = await store.ipfsAdd(7, 1_500_000, '--cid-version=1');
      onTestFinished(() => engine.unpin(cid));
      const [, leaf = ''] = await store.blocksOf(cid);
      store.corrupt(leaf);
      const ended = pinStatus(engine, cid, ({ state }) => !['queued', 'fetching'].includes(state));
      engine.pin(cid);
      expect(await ended).toMatchObject({
        state: 'unavailable',
        lastError: expect.stringContaining(`no provider has block ${leaf}`),
      });
    });

    test.each([
      ['corrupt', 8, (cid: string) => store.corrupt(cid)],
      ['gone', 9, (cid: string) => rmSync(store.fileOf(cid))],
    ])(
      'writes an added block that kubo believes it has, but that is %s',
      async (_, seed, damage) => {
        const cid = await store.ipfsAdd(seed, 1000, '--cid-version=1');
        damage(cid);
        expect(await add(store.engine, seed)).toBe(cid);
        expect(readFileSync(store.fileOf(cid))).toEqual(bytesOf(seed, 1000));
      },
    );
  },
);

test('with HashOnRead, a pin finds and repairs a corrupt block that it shares', async () => {
  const store = await openKuboStore('kubo', true);
  onTestFinished(store.lab.close);
  const { engine, plain } = store;
  const shared = bytesOf(11, 2_200_000);
  const file = await add(plain, 11, shared.length);
  const entries = entriesOf({ 'd/a': shared, 'd/b': bytesOf(12, 10) });
  const folder = await plain.add(entries, () => undefined);
  await pinHere(engine, file);
  const [, leaf = ''] = await store.blocksOf(file);
  store.corrupt(leaf);
  engine.pin(folder.cid);
  await poll(() => stateOf(engine, folder.cid)).toBe('pinned');
  expect(await store.blocksOf(folder.cid)).toContain(leaf);
  expect(store.eventsOf('damage-repaired')).toHaveLength(1);
});
