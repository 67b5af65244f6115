/** A store that is deleted under a running engine is reopened and filled again. */
import { globSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openStorage } from '#content/copies/content-storage.ts';
import { watchStore } from '#content/stores/embedded/store-watch.ts';
import { entriesOf, pinHere } from '../../../../conformance/content.ts';
import { rowFileIn } from '../../../../e2e/stored-blocks.ts';
import { carBytes, fileBlock, isStored, rawBlock } from '../../dag-blocks.ts';
import { createEnginePlace, type EngineFixture, meet, type Open } from '../../engine-fixture.ts';
import { turnRowsIntoFiles } from '../../old-stores.ts';

let place: EngineFixture;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

const leaves = [rawBlock('one'), rawBlock('two')];
const root = fileBlock(leaves, 3);
const blocks = [root, ...leaves];
const cid = `${root.cid}`;
const add = ({ engine }: Open) => engine.addCar(Readable.from([carBytes(blocks)]), () => undefined);

const remove = (pattern: string) => (dir: string) => {
  for (const path of globSync(join(dir, pattern))) rmSync(path, { recursive: true });
};

async function expectWorking(node: Open): Promise<void> {
  expect((await node.engine.pinsOf([cid]))[0]?.state).not.toBe('pinned');
  const source = await place.openHere('source');
  await add(source);
  meet(node, source);
  await pinHere(node.engine, cid);
  expect(blocks.every((block) => isStored(node.dir, block))).toBe(true);
  await node.engine.add(entriesOf({ f: Buffer.from('new') }), () => undefined);
  expect(isStored(node.dir, rawBlock('new'))).toBe(true);
}

test('an engine whose folder is emptied restarts, fetches again and takes adds', async () => {
  const node = await place.open('a');
  await add(node);
  remove('*')(node.dir);
  await expect.poll(() => node.events.map(({ type }) => type)).toContain('content-restarted');
  const damage = node.events.filter(({ type }) => type === 'content-damage');
  expect(damage).toMatchObject([{ damage: { detail: expect.stringContaining('was deleted') } }]);
  await expectWorking(node);
});

test('an engine whose rows lose their header restarts and needs nobody', async () => {
  const first = await place.openHere('a');
  await add(first);
  await first.stop();
  const node = await place.open('a');
  writeFileSync(rowFileIn(node.dir), 'no header', { flag: 'r+' });
  await expect.poll(() => node.events.map(({ type }) => type)).toContain('content-restarted');
  await expect.poll(() => node.engine.verify(cid)).toMatchObject({ blocks: 3 });
});

const replace = (name: string) => (dir: string) => {
  rmSync(join(dir, name), { recursive: true });
  mkdirSync(join(dir, name));
};

const harms = [
  ['the blocks folder is deleted', remove('blocks')],
  ['the blocks folder is emptied', remove('blocks/*')],
  ['the blocks folder is replaced', replace('blocks')],
  ['the table is deleted', remove('content.sqlite')],
  ['the whole folder is replaced', replace('')],
] as const;

test.each([
  ...harms.map(([what, harm]) => [`${what} under rows`, harm, true] as const),
  ...harms.map(([what, harm]) => [`${what} under files`, harm, false] as const),
])(
  'the watch notices when %s, and the store works once it is reopened',
  async (_, harm, writesRows) => {
    const first = await place.openHere('a');
    await add(first);
    await first.stop();
    if (!writesRows) turnRowsIntoFiles(first.dir);
    const { db, local } = openStorage({}, { dir: first.dir });
    const watch = watchStore(db, first.dir, local);
    watch.check();
    harm(first.dir);
    expect(watch.check).toThrow('the store is being reopened');
    db.close();
    watch.close();
    await expectWorking(await place.openHere('a'));
  },
);

test('blocks that were away for one start are used again when they are back', async () => {
  const first = await place.openHere('a');
  await add(first);
  await first.stop();
  const folder = join(first.dir, 'blocks');
  renameSync(folder, `${first.dir}-away`);
  const second = await place.openHere('a');
  expect(second.damage).toMatchObject([{ what: 'block' }]);
  expect((await second.engine.pinsOf([cid]))[0]?.state).not.toBe('pinned');
  await second.stop();
  rmSync(folder, { recursive: true });
  renameSync(`${first.dir}-away`, folder);
  const { engine } = await place.openHere('a');
  await expect.poll(() => engine.pinsOf([cid])).toMatchObject([{ state: 'pinned' }]);
  expect(await engine.verify(cid)).toMatchObject({ blocks: 3 });
});
