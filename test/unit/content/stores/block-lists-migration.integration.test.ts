/** Stores of releases up to 0.4.0, whose links are missing or incomplete. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { Readable } from 'node:stream';
import { CID } from 'multiformats/cid';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { findDefect } from '#base/system/sqlite-defect.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { contradictions } from '#content/stores/content-schema.ts';
import { embeddedBlocks } from '../../../e2e/stored-blocks.ts';
import { type Block, carBytes, flatFolderBlock, isStored, rawBlock } from '../dag-blocks.ts';
import { createEnginePlace, type EngineFixture, meet, type Open } from '../engine-fixture.ts';
import { turnLinksIntoLists } from '../old-stores.ts';

let place: EngineFixture;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

const tableOf = ({ dir }: Open): string => join(dir, 'content.sqlite');
const idOf = ({ cid }: Block): string => `(SELECT id FROM blocks WHERE key = '${blockKey(cid)}')`;

async function add({ engine }: Open, blocks: readonly Block[]): Promise<void> {
  await engine.addCar(Readable.from([carBytes(blocks)]), () => null);
  engine.unclaimAdded([`${blocks[0]?.cid}`]);
}

function change(node: Open, statements: string): void {
  using db = new DatabaseSync(tableOf(node));
  db.exec(statements);
}

describe.each([
  ['an empty file', rawBlock('')],
  ['a file whose size is understated', rawBlock('hidden')],
])('a folder with %s', (_, hidden) => {
  const inner = flatFolderBlock({ hidden });
  // So many that the table links them through spans.
  const files = Array.from({ length: 40 }, (_file, at) => rawBlock(`file ${at}`));
  const first = flatFolderBlock({ inner, again: hidden });
  const second = flatFolderBlock({ ...Object.fromEntries(files.entries()), '20a': inner });
  const blocks = [second, inner, hidden, ...files];

  async function expectWhole(node: Open): Promise<void> {
    const state = async () => (await node.engine.pinsOf([`${second.cid}`]))[0]?.state;
    await node.engine.collectGarbage();
    await expect.poll(state).toBe('pinned');
    await node.engine.collectGarbage();
    expect(isStored(node.dir, hidden)).toBe(true);
    expect(await node.engine.verify(`${second.cid}`)).toMatchObject({ blocks: blocks.length });
    expect(findDefect({ path: tableOf(node), contradictions })).toBeNull();
  }

  /** Leaves the store as release 0.4.0 did, with `inner` as a leaf. */
  async function convertedBadly(isCollected: boolean): Promise<Open> {
    const old = await place.openHere('a');
    await add(old, blocks);
    await old.stop();
    change(
      old,
      `WITH RECURSIVE above (id) AS (SELECT ${idOf(inner)} * 4 + 1
         UNION SELECT parent FROM above JOIN links ON child = id)
       UPDATE nodes SET weight = weight - 1 WHERE id IN above;
       UPDATE nodes SET links = 0 WHERE id >> 2 = ${idOf(inner)};
       DELETE FROM links WHERE child >> 2 = ${idOf(hidden)};
       DELETE FROM nodes WHERE id >> 2 = ${idOf(hidden)};
       UPDATE pins SET blocks = blocks - 1;
       UPDATE holds SET block = 0 WHERE holder < 0`,
    );
    if (isCollected) embeddedBlocks(old.dir).remove(hidden.cid);
    const gone = `DELETE FROM blocks WHERE id = ${idOf(hidden)}`;
    change(old, isCollected ? gone : `INSERT INTO loose VALUES (${idOf(hidden)}, 0)`);
    expect(findDefect({ path: tableOf(old), contradictions })).toBeNull();
    return old;
  }

  test('keeps it when the block lists are converted', async () => {
    const old = await place.openHere('a');
    await add(old, [first, inner, hidden]);
    await old.stop();
    turnLinksIntoLists(old.dir);
    const node = await place.openHere('a');
    await node.engine.collectGarbage();
    await add(node, blocks);
    await node.engine.unpin(`${first.cid}`);
    await expectWhole(node);
    expect(node.damage).toEqual([]);
  });

  test('gets the link that release 0.4.0 left out', async () => {
    await convertedBadly(false);
    const node = await place.openHere('a');
    await expectWhole(node);
    expect(node.damage).toEqual([]);
  });

  test('gets the block that release 0.4.0 has collected', async () => {
    await convertedBadly(true);
    const node = await place.openHere('a');
    if (hidden.bytes.length > 0) {
      const source = await place.openHere('b');
      await add(source, blocks);
      meet(node, source);
    }
    await expectWhole(node);
  });
});

test.each([
  ['a new store never', '', 0],
  ['a store of release 0.4.0 once', 'UPDATE holds SET block = 0 WHERE holder < 0', 1],
])('reads the leaves of %s', async (_, statement, reads) => {
  const leaf = flatFolderBlock({});
  const first = await place.openHere('a');
  await add(first, [flatFolderBlock({ leaf }), leaf]);
  await first.stop();
  change(first, statement);
  // A read would notice this.
  embeddedBlocks(first.dir).overwrite(leaf.cid, 'rot!');
  const node = await place.openHere('a');
  await node.engine.collectGarbage();
  await expect.poll(() => node.damage).toHaveLength(reads);
  using db = new DatabaseSync(tableOf(node), { readOnly: true });
  expect(db.prepare('SELECT block FROM holds WHERE holder < -1e9').all()).toEqual([{ block: -1 }]);
});

test('a raw block, and a pin of a codec that is no longer accepted, stay pinned', async () => {
  const [small, inner] = [rawBlock('small'), rawBlock('inner')];
  const odd = flatFolderBlock({ inner });
  const oddCid = `${CID.createV1(0x78, odd.cid.multihash)}`;
  const old = await place.openHere('a');
  await add(old, [small]);
  await add(old, [odd, inner]);
  await old.stop();
  turnLinksIntoLists(old.dir, `UPDATE pins SET cid = '${oddCid}' WHERE cid = '${odd.cid}'`);
  const node = await place.openHere('a');
  expect(await node.engine.pins()).toMatchObject([{ state: 'pinned' }, { state: 'pinned' }]);
  expect(await node.engine.collectGarbage()).toEqual({ blocks: 0, bytes: 0 });
  expect(await node.engine.verify(`${small.cid}`)).toMatchObject({ blocks: 1 });
  expect(findDefect({ path: tableOf(node), contradictions })).toBeNull();
});
