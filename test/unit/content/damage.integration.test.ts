/** A copy is whole, or it is known not to be. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ContentEngine } from '#content/api.ts';
import { importBlocks } from '#content/copies/content-storage.ts';
import { readCar } from '#content/ipld/car-file.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { pinHere, readAll } from '../../conformance/content.ts';
import { embeddedBlocks } from '../../e2e/stored-blocks.ts';
import { type Block, carBytes, fileBlock, folderBlock, isStored, rawBlock } from './dag-blocks.ts';
import { createEnginePlace, type EngineFixture, meet, type Open } from './engine-fixture.ts';
import { turnLinksIntoLists, turnRowsIntoFiles } from './old-stores.ts';

let place: EngineFixture;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

const soon = { timeoutMs: 30_000 };
const leaves = [rawBlock('one'), rawBlock('two')] as const;
const file = fileBlock(leaves, 3);
/** The file's root block comes first as a raw file, then as the root of the file. */
const fileAsRaw = rawBlock(file.bytes);
const folder = folderBlock({ a: fileAsRaw, b: file });
const blocks = [folder, fileAsRaw, file, ...leaves];
const cid = `${folder.cid}`;

const add = (engine: ContentEngine, some: readonly Block[] = blocks) =>
  engine.addCar(Readable.from([carBytes(some)]), () => undefined);
const isWhole = ({ dir }: Open): boolean => blocks.every((block) => isStored(dir, block));
const statusOf = async ({ engine }: Open) => (await engine.pinsOf([cid]))[0];
const wholeRoots = async (car: AsyncIterable<Uint8Array>) =>
  (await readCar(car, async () => undefined)).roots;

describe('bytes that a DAG links under two codecs', () => {
  test('are followed by an add, a fetch, a verification and an export', async () => {
    const source = await place.openHere('a');
    const target = await place.openHere('b');
    meet(source, target);
    await add(source.engine);
    await pinHere(target.engine, cid);
    for (const node of [source, target]) {
      await node.engine.collectGarbage();
      expect(isWhole(node)).toBe(true);
      expect(await node.engine.verify(cid)).toMatchObject({ blocks: 4 });
    }
    const exported = await readAll(target.engine.car(cid, soon));
    const third = await place.openHere('c');
    await third.engine.addCar(Readable.from([exported]), () => undefined);
    expect(isWhole(third)).toBe(true);
  });

  test('make a backup incomplete if only their raw form is in it', async () => {
    expect(await wholeRoots(Readable.from([carBytes([folder, fileAsRaw])]))).toEqual([]);
    expect(await wholeRoots(Readable.from([carBytes(blocks)]))).toEqual([cid]);
  });

  test('need to be in a CAR only once, but with all that is below them', async () => {
    const node = await place.openHere('a');
    await expect(add(node.engine, [folder, fileAsRaw])).rejects.toThrow('cut off or partial');
    await add(node.engine, [folder, fileAsRaw, ...leaves]);
    expect(await node.engine.verify(cid)).toMatchObject({ blocks: 4 });
  });
});

describe('a block list that omits blocks', () => {
  async function openShort(areCollected: boolean) {
    const first = await place.openHere('a');
    await add(first.engine);
    await first.stop();
    const keys = leaves.map((leaf) => `'${blockKey(leaf.cid)}'`).join();
    turnLinksIntoLists(
      first.dir,
      `DELETE FROM pin_blocks WHERE block IN (SELECT id FROM blocks WHERE key IN (${keys}));
       UPDATE pins SET blocks = 2, next_try_ms = 0;
       ${areCollected ? `DELETE FROM blocks WHERE key IN (${keys})` : ''}`,
    );
    if (areCollected) for (const leaf of leaves) embeddedBlocks(first.dir).remove(leaf.cid);
    return place.openHere('a');
  }

  test('is mended before a collection can take them', async () => {
    const node = await openShort(false);
    await node.engine.collectGarbage();
    expect(isWhole(node)).toBe(true);
    await expect.poll(() => statusOf(node)).toMatchObject({ state: 'pinned', blocks: 4 });
    await node.engine.collectGarbage();
    expect(isWhole(node)).toBe(true);
  });

  test('is reported if they are gone, and mended once a member has them', async () => {
    const node = await openShort(true);
    await expect.poll(() => statusOf(node)).toMatchObject({ state: 'unavailable' });
    expect(await wholeRoots(node.engine.exportCar([cid], soon))).toEqual([]);
    const source = await place.openHere('b');
    await add(source.engine);
    meet(node, source);
    await expect.poll(() => isWhole(node)).toBe(true);
  });
});

test('a verification that finds links missing from the table has the table rebuilt', async () => {
  const node = await place.open('a');
  await add(node.engine);
  {
    using db = new DatabaseSync(join(node.dir, 'content.sqlite'), { timeout: 30_000 });
    db.exec('PRAGMA synchronous = OFF');
    db.exec('DELETE FROM links WHERE child IN (SELECT id FROM nodes WHERE links = 0) AND seq = 1');
  }
  await expect(node.engine.verify(cid)).rejects.toThrow('content.sqlite was damaged');
  await expect.poll(() => node.events.map(({ type }) => type)).toContain('content-restarted');
  await pinHere(node.engine, cid);
  await node.engine.collectGarbage();
  expect(isWhole(node)).toBe(true);
});

const corrupt = (dir: string, block: Block) => embeddedBlocks(dir).overwrite(block.cid, 'rot');
const remove = (dir: string, block: Block) => embeddedBlocks(dir).remove(block.cid);

describe.each([
  ['corrupt row', corrupt, true],
  ['missing row', remove, true],
  ['corrupt file', corrupt, false],
  ['missing file', remove, false],
])('a %s', (_, harm, writesRows) => {
  const reads: Record<string, (node: Open, peer: Open) => Promise<unknown>> = {
    cat: ({ engine }) => readAll(engine.cat(cid, 'b', soon)),
    block: ({ engine }) => engine.block({ cid: `${file.cid}`, root: null }, soon),
    car: ({ engine }) => readAll(engine.car(cid, soon)),
    ls: ({ engine }) => engine.ls(cid, '', soon),
    export: ({ engine }) => readAll(engine.exportCar([cid], soon)),
    prove: ({ engine }) => engine.prove(cid, 1, 'nonce'),
    verify: ({ engine }) => engine.verify(cid),
    'a member': (_node, { engine }) => readAll(engine.cat(cid, 'b', soon)),
  };

  async function openFilled() {
    const node = await place.openHere('a');
    await add(node.engine);
    if (writesRows) return node;
    await node.stop();
    turnRowsIntoFiles(node.dir);
    return place.openHere('a');
  }

  test.each(Object.entries(reads))('that %s reads is reported once', async (_name, read) => {
    const node = await openFilled();
    const peer = await place.openHere('b');
    meet(node, peer);
    harm(node.dir, file);
    for (let i = 0; i < 2; i++) await read(node, peer).catch(() => undefined);
    expect(node.damage).toMatchObject([{ what: 'block' }]);
    expect((await statusOf(node))?.state).not.toBe('pinned');
    await expect(node.engine.verify(cid)).rejects.toMatchObject({ code: 'damaged' });
  });

  test('is replaced when a backup is restored over it', async () => {
    const node = await openFilled();
    await node.stop();
    harm(node.dir, leaves[0]);
    await importBlocks(node.dir, Readable.from([carBytes(blocks)]), Date.now());
    expect(isWhole(node)).toBe(true);
  });
});
