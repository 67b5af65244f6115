/** A block whose link claims that nothing lies below it may still have links. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { blockKey } from '../../../../src/content/formats/cid-text.ts';
import { contradictions } from '../../../../src/content/stores/content-schema.ts';
import { findDefect } from '../../../../src/system/sqlite-defect.ts';
import { embeddedBlocks } from '../../../e2e/stored-blocks.ts';
import { type Block, carBytes, flatFolderBlock, isStored, rawBlock } from '../dag-blocks.ts';
import { createEnginePlace, type EngineFixture, meet, type Open } from '../engine-fixture.ts';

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
    const old = await place.openHere('a', { format: 3 });
    await add(old, [first, inner, hidden]);
    await old.stop();
    const node = await place.openHere('a', { format: 3 });
    await node.engine.collectGarbage();
    await add(node, blocks);
    await node.engine.unpin(`${first.cid}`);
    await expectWhole(node);
    expect(node.damage).toEqual([]);
  });

  test('gets the link that release 0.4.0 left out, even during a verification', async () => {
    await convertedBadly(false);
    const node = await place.openHere('a');
    await node.engine.verify(`${second.cid}`);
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
    expect(node.damage).toMatchObject([{ detail: expect.stringContaining('lost in the upgrade') }]);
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
  expect(node.damage).toHaveLength(reads);
  using db = new DatabaseSync(tableOf(node), { readOnly: true });
  expect(db.prepare('SELECT block FROM holds WHERE holder < -1e9').all()).toEqual([{ block: -1 }]);
});
