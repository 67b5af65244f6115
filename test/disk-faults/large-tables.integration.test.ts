/** Damage in SQLite files that are too large to be checked at the start, or that are open. */
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { openStorage } from '#content/copies/content-storage.ts';
import { collectGarbage } from '#content/copies/gc.ts';
import { bytesOf, pinHere } from '../conformance/content.ts';
import { embeddedBlocks, keyOf, rowFileIn } from '../e2e/stored-blocks.ts';
import { carBytes, folderBlock, rawBlock } from '../unit/content/dag-blocks.ts';
import { createEnginePlace, type EngineFixture } from '../unit/content/engine-fixture.ts';
import { pagesOf, zero } from './harm.ts';

const files = Array.from({ length: 320 }, (_, i) => rawBlock(bytesOf(i, 500)));
const folder = folderBlock(Object.fromEntries(files.map((file, i) => [`f${i}`, file])));
const blocks = [folder, ...files];
const cid = `${folder.cid}`;
const garbage = rawBlock('of no pin');

let place: EngineFixture;
let dir: string;
beforeEach(async () => {
  place = await createEnginePlace();
  const first = await place.openHere('a');
  dir = first.dir;
  for (const some of [blocks, [garbage]])
    await first.engine.addCar(Readable.from([carBytes(some)]), () => undefined);
  first.engine.unclaimAdded([`${garbage.cid}`]);
  await first.engine.unpin(`${garbage.cid}`);
  await first.stop();
});
afterEach(() => place.close());

function enlarge(path: string): void {
  using db = new DatabaseSync(path);
  db.exec('CREATE TABLE ballast (bytes BLOB); INSERT INTO ballast VALUES (zeroblob(9000000))');
}

/** Makes the first key in the inner page of the index of `blocks` larger, which hides many. */
function flipInnerKey(path: string): void {
  const isInner = ({ kind, owner }: { kind: string; owner: string }): boolean =>
    kind === 'index internal' && owner === 'sqlite_autoindex_blocks_1';
  const { start } = present(pagesOf(path).find(isInner), 'an inner page');
  const bytes = readFileSync(path);
  const at = bytes.indexOf('BCIQ', start + bytes.readUInt16BE(start + 12)) + 2;
  bytes.writeUInt8(bytes.readUInt8(at) ^ 0x10, at);
  writeFileSync(path, bytes);
}

const lostBlocks = (): string[] => {
  const whole = embeddedBlocks(dir).wholeKeys();
  return blocks.map((block) => keyOf(block.cid)).filter((key) => !whole.has(key));
};

const databases = [
  ['content.sqlite', () => join(dir, 'content.sqlite')],
  ['blocks.sqlite', () => rowFileIn(dir)],
] as const;

test.each(databases)('a large %s with a flipped key is rebuilt', async (name, pathOf) => {
  enlarge(pathOf());
  flipInnerKey(pathOf());
  const { engine, events } = await place.open('a');
  await engine.collectGarbage().catch(() => undefined);
  const damage = () => events.flatMap((one) => ('damage' in one ? one.damage.detail : []));
  await expect.poll(() => damage().join()).toContain(name);
  await expect.poll(() => statSync(pathOf()).size).toBeLessThan(1_000_000);
  await expect.poll(() => engine.usage()).toBeDefined();
  await pinHere(engine, cid);
  expect(await engine.verify(cid)).toMatchObject({ blocks: blocks.length });
  expect(lostBlocks()).toEqual([]);
});

test('large files that pass their checks allow a collection', async () => {
  for (const [, pathOf] of databases) enlarge(pathOf());
  const { engine } = await place.open('a');
  expect(await engine.collectGarbage()).toMatchObject({ blocks: 1 });
  expect(lostBlocks()).toEqual([]);
});

test('a table whose index loses its references while it is open allows no deletion', async () => {
  const path = join(dir, 'content.sqlite');
  const leaves = pagesOf(path).filter(({ owner }) => owner === 'links_child');
  const storage = openStorage({}, { dir });
  // A block must also be listed as loose before it is deleted.
  storage.db.sql.exec('INSERT OR IGNORE INTO loose SELECT id, 0 FROM blocks');
  storage.db.sql.exec('PRAGMA wal_checkpoint(TRUNCATE)');
  const bytes = readFileSync(path);
  // A leaf that claims fewer cells is valid by itself, so no query fails.
  for (const { start, kind } of leaves)
    if (kind === 'index leaf') bytes.writeUInt16BE(1, start + 3);
  writeFileSync(path, bytes, { flag: 'r+' });
  storage.db.sql.exec('PRAGMA shrink_memory');
  expect(storage.table.unreferenced(0).keys.length).toBeGreaterThan(100);
  await expect(collectGarbage(storage)).rejects.toThrow('content.sqlite was damaged');
  storage.db.close();
  expect(lostBlocks()).toEqual([]);
});

test('a table with a zeroed header is made anew, and the damage names it', async () => {
  zero(join(dir, 'content.sqlite'), { start: 0, end: 100 });
  const { engine, damage } = await place.openHere('a');
  expect(damage).toMatchObject([{ detail: expect.stringContaining('content.sqlite was damaged') }]);
  await pinHere(engine, cid);
  expect(lostBlocks()).toEqual([]);
});

test.each([1, 16_385, 2 ** 40])(
  'a block is read whole if the table says %d bytes',
  async (size) => {
    const large = rawBlock(bytesOf(1, 100_000));
    const first = await place.openHere('a');
    await first.engine.addCar(Readable.from([carBytes([large])]), () => undefined);
    await first.stop();
    using db = new DatabaseSync(join(dir, 'content.sqlite'));
    db.prepare('UPDATE blocks SET bytes = ?').run(size);
    const { engine, damage } = await place.openHere('a');
    for (const root of [cid, `${large.cid}`]) await engine.verify(root);
    expect(damage).toEqual([]);
  },
);
