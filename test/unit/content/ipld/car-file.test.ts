import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CarBlockIterator } from '@ipld/car/iterator';
import { CarWriter } from '@ipld/car/writer';
import { decode as decodePb, encode as encodePb, prepare } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { importBlocks, openStorage } from '#content/copies/content-storage.ts';
import { createVerifiedBlocks } from '#content/copies/verified-blocks.ts';
import { type BlockLoader, carOf, readCar } from '#content/ipld/car-file.ts';
import { blockKey, cidText } from '#content/ipld/cid-text.ts';

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-car-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

interface Block {
  readonly cid: CID;
  readonly bytes: Uint8Array;
}

async function raw(text: string): Promise<Block> {
  const bytes = Buffer.from(text);
  return { cid: CID.createV1(0x55, await sha256.digest(bytes)), bytes };
}

/** A root that links to two leaves, one of them twice. */
async function tree(): Promise<Block[]> {
  const leaves = [await raw('one'), await raw('two')];
  const links = [...leaves, leaves[0] as Block].map(({ cid }) => ({ Hash: cid, Name: '' }));
  const bytes = encodePb(prepare({ Data: new Uint8Array([8, 1]), Links: links }));
  return [{ cid: CID.createV1(0x70, await sha256.digest(bytes)), bytes }, ...leaves];
}

async function* car(roots: readonly Block[], blocks: readonly Block[]): AsyncGenerator<Uint8Array> {
  const { writer, out } = CarWriter.create(roots.map(({ cid }) => cid));
  const filled = (async () => {
    for (const block of blocks) await writer.put(block);
    await writer.close();
  })();
  yield* out;
  await filled;
}

function openSound() {
  const { db, store, table } = openStorage({}, { dir });
  const verifiedBlocks = createVerifiedBlocks({ table, store, onLost: () => undefined });
  return { db, table, verifiedBlocks };
}

const ignore = async (): Promise<void> => undefined;

test('blocks come back whole, pinned, and go out again the same', async () => {
  const [root, ...leaves] = (await tree()) as [Block, ...Block[]];
  const facts = await importBlocks(dir, car([root], [root, ...leaves]), 5);
  expect(facts).toEqual({
    roots: [cidText(root.cid)],
    blocks: 3,
    bytes: root.bytes.length + 6,
  });
  const { db, table, verifiedBlocks } = openSound();
  try {
    expect(table.page(null, 10)).toMatchObject([
      { cid: cidText(root.cid), state: 'pinned', blocks: 3 },
    ]);
    const kept = new Map<string, Uint8Array>();
    const load: BlockLoader = async (cid) =>
      present(await verifiedBlocks.read(blockKey(cid)), 'a block');
    const out = carOf([root.cid], () => load);
    const again = await readCar(out, async (key, bytes) => {
      kept.set(key, bytes);
    });
    expect(again).toEqual(facts);
    expect(decodePb(kept.get(blockKey(root.cid)) ?? new Uint8Array(0)).Links).toHaveLength(3);
  } finally {
    db.close();
  }
});

test('a root comes after all blocks below it, so half a stream has no root', async () => {
  const [root, one, two] = (await tree()) as [Block, Block, Block];
  const other = await raw('other');
  const known = new Map([root, one, two, other].map((block) => [blockKey(block.cid), block.bytes]));
  const load = async (cid: CID) => known.get(blockKey(cid)) ?? new Uint8Array();
  const blocks = await CarBlockIterator.fromIterable(
    carOf([root.cid, other.cid, one.cid], () => load),
  );
  const order: string[] = [];
  for await (const { cid } of blocks) order.push(cidText(cid));
  expect(order).toEqual([one, two, root, other].map(({ cid }) => cidText(cid)));
});

test('a block with other bytes and a cut file are damage', async () => {
  const [root, one, two] = (await tree()) as [Block, Block, Block];
  const lie = { cid: two.cid, bytes: Buffer.from('2wo') };
  await expect(readCar(car([root], [root, one, lie]), ignore)).rejects.toMatchObject({
    code: 'damaged',
  });
  async function* cut(): AsyncGenerator<Uint8Array> {
    const parts: Uint8Array[] = [];
    for await (const part of car([root], [root, one, two])) parts.push(part);
    yield Buffer.concat(parts).subarray(0, -2);
  }
  await expect(readCar(cut(), ignore)).rejects.toMatchObject({ code: 'damaged' });
});

test('a root counts only if every block below it is there; the others are pinned', async () => {
  const [root, one, two] = (await tree()) as [Block, Block, Block];
  const { roots } = await readCar(car([root, two], [root, one]), ignore);
  expect(roots).toEqual([]);
  const facts = await importBlocks(dir, car([root, one], [root, one]), 5);
  expect(facts).toMatchObject({ roots: [cidText(one.cid)], blocks: 2 });
  const { db, table } = openStorage({}, { dir });
  expect(table.page(null, 10)).toMatchObject([{ cid: cidText(one.cid), state: 'pinned' }]);
  db.close();
});

test('a root that is not whole ends the stream, or the next one follows', async () => {
  const [root, one, two] = (await tree()) as [Block, Block, Block];
  /** The second leaf comes only when it is asked for again. */
  const loading = (): (() => BlockLoader) => {
    let asked = 0;
    return () => async (cid) => {
      if (cid.equals(two.cid) && ++asked === 1) throw new Error('not now');
      return present([root, one, two].find((block) => block.cid.equals(cid))?.bytes, 'a block');
    };
  };
  const cids = [root.cid, two.cid];
  await expect(readCar(carOf(cids, loading()), ignore)).rejects.toThrow('not now');
  const whole = await readCar(
    carOf(cids, loading(), () => true),
    ignore,
  );
  expect(whole).toMatchObject({ roots: [cidText(two.cid)], blocks: 2 });
});
