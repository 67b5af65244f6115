/**
 * Damages every kind of page of the two SQLite files of a store that has the only copies. It then
 * does what a holder does, and judges by the blocks on the disk.
 */
import { cpSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { ContentEngine } from '#content/api.ts';
import { bytesOf } from '../conformance/content.ts';
import { embeddedBlocks, keyOf } from '../e2e/stored-blocks.ts';
import { sampleOf } from '../tables.ts';
import { type Block, carBytes, folderBlock, rawBlock } from '../unit/content/dag-blocks.ts';
import { createEnginePlace, type EngineFixture } from '../unit/content/engine-fixture.ts';
import { flipBit, pagesOf, prngFor, type Range, zero } from './harm.ts';

/** How often each kind of page gets a flipped bit. */
const flips = Number(process.env.BELLWETHER_FLIPS ?? 1);
const table = 'content.sqlite';
const rows = 'blocks/rows/blocks.sqlite';

/** Each has a file in overflow pages. One in ten has a block that is a file, and one has spans. */
function folderOf(n: number): Block[] {
  const sizes = [...Array(n % 10 === 1 ? 40 : 10).fill(200), 9000, n % 10 === 0 ? 20_000 : 300];
  const files = sizes.map((size, i) => rawBlock(bytesOf(100 * n + i, size)));
  return [folderBlock(Object.fromEntries(files.map((file, i) => [`f${i}`, file]))), ...files];
}

const folders = Array.from({ length: 50 }, (_, n) => folderOf(n));
const rootOf = (blocks: readonly Block[]): string => `${blocks[0]?.cid}`;
const removed = folders.slice(0, 3);
const wanted = folders.slice(3);
const roots = wanted.map(rootOf);

let place: EngineFixture;
let intact: string;
let older: string;
/** As a killed process leaves it: the newest folders are only in the two logs. */
let killed: string;

const add = (engine: ContentEngine, blocks: readonly Block[]) =>
  engine.addCar(Readable.from([carBytes(blocks)]), () => undefined);

beforeAll(async () => {
  place = await createEnginePlace();
  const first = await place.openHere('intact');
  for (const blocks of folders.slice(0, 40)) await add(first.engine, blocks);
  await first.stop();
  const { engine, dir, stop } = await place.openHere('intact');
  await add(engine, folders[40] ?? []);
  intact = dir;
  older = `${dir}-older`;
  killed = `${dir}-killed`;
  cpSync(dir, older, { recursive: true });
  for (const blocks of folders.slice(41)) await add(engine, blocks);
  for (const blocks of removed) await engine.unpin(rootOf(blocks));
  cpSync(dir, killed, { recursive: true });
  await stop();
});
afterAll(() => place.close());

/** The blocks that have bytes in this range of a file. */
function blocksIn(path: string, { start, end }: Range): Set<string> {
  const part = readFileSync(path).subarray(start, end);
  const isIn = ({ bytes }: Block): boolean => {
    for (let at = 0; at < bytes.length + 64; at += 64) {
      const from = Math.min(at, bytes.length - 6);
      if (part.includes(Buffer.from(bytes.subarray(from, from + 6)))) return true;
    }
    return false;
  };
  return new Set(wanted.flatMap((blocks) => blocks.filter(isIn).map(({ cid }) => keyOf(cid))));
}

/** Keeps the loose roots that the catalog wants, and collects, as the holder does. */
async function collect(engine: ContentEngine): Promise<void> {
  for (let after: number | null = 0; after !== null;) {
    const page = await engine.looseRoots(after);
    for (const cid of page.cids) if (roots.includes(cid)) engine.pin(cid);
    after = page.next;
  }
  await engine.collectGarbage();
}

/** Harms a copy of the store, and returns the blocks that are lost after a holder's work. */
async function lostAfter(from: string, harm: (dir: string) => void): Promise<string[]> {
  const dir = `${intact}-harmed`;
  rmSync(dir, { recursive: true, force: true });
  cpSync(from, dir, { recursive: true });
  harm(dir);
  const { engine, stop } = await place.openHere('intact-harmed');
  try {
    await collect(engine);
    for (const cid of roots) engine.pin(cid);
    const busy = async () =>
      (await engine.pinsOf(roots)).filter((pin) => pin.state !== 'pinned' && pin.attempts === 0);
    await expect.poll(busy, { interval: 10 }).toEqual([]);
    for (const cid of roots) await engine.verify(cid).catch(() => undefined);
    await collect(engine);
    const copies = (await engine.pinsOf(roots)).filter(({ state }) => state === 'pinned');
    await stop();
    const whole = embeddedBlocks(dir).wholeKeys();
    const lacking = (blocks: readonly Block[]) =>
      blocks.map(({ cid }) => keyOf(cid)).filter((key) => !whole.has(key));
    const wholeRoots = wanted.filter((blocks) => lacking(blocks).length === 0).map(rootOf);
    expect(copies.map(({ cid }) => cid).sort()).toEqual(wholeRoots.sort());
    return wanted.flatMap(lacking);
  } finally {
    await stop();
  }
}

const kindsOf = (file: string) =>
  Map.groupBy(pagesOf(join(intact, file)), ({ kind, owner }) => `${kind} of ${owner}`);

test('an unharmed store loses only its garbage', async () => {
  expect(await lostAfter(intact, () => undefined)).toEqual([]);
  const left = embeddedBlocks(`${intact}-harmed`).keys();
  expect(left).toHaveLength(wanted.flat().length);
});

test('the files have every kind of page that the store can have', () => {
  const kinds = (file: string) => new Set(pagesOf(join(intact, file)).map(({ kind }) => kind));
  const trees = ['header', 'table internal', 'table leaf', 'index internal', 'index leaf'];
  expect([...kinds(table)]).toEqual(expect.arrayContaining(trees));
  expect([...kinds(rows)].sort()).toEqual([...trees, 'table overflow', 'pointer map'].sort());
});

describe.each([table, rows])('%s', (file) => {
  test('loses at most the block in which a bit flips', { timeout: flips * 120_000 }, async () => {
    for (const [kind, pages] of sampleOf([...kindsOf(file)], (_, at) => at % 2 === 0))
      for (let round = 0; round < flips; round++) {
        const prng = prngFor(`${kind} ${round}`);
        const page = prng.pick(pages);
        const hit = file === rows ? blocksIn(join(intact, file), page) : new Set();
        let at = 0;
        const lost = await lostAfter(intact, (dir) => {
          at = flipBit(join(dir, file), page, prng);
        });
        const where = `byte ${at}, in a page of the kind ${kind}`;
        expect(lost.length, where).toBeLessThanOrEqual(1);
        expect([...hit], where).toEqual(expect.arrayContaining(lost));
      }
  });

  test('loses at most the blocks of a zeroed page', async () => {
    for (const [kind, pages] of sampleOf([...kindsOf(file)], (_, at) => at % 2 === 1)) {
      const page = prngFor(kind).pick(pages);
      const hit = file === rows ? blocksIn(join(intact, file), page) : new Set();
      const lost = await lostAfter(intact, (dir) => zero(join(dir, file), page));
      expect([...hit], kind).toEqual(expect.arrayContaining(lost));
    }
  });

  test('loses at most the blocks behind a cut', async () => {
    const end = statSync(join(intact, file)).size;
    const start = prngFor(file).int(end);
    const cutOff = { start: start - (start % 4096), end };
    const hit = file === rows ? blocksIn(join(intact, file), cutOff) : new Set();
    const lost = await lostAfter(intact, (dir) => truncateSync(join(dir, file), start));
    expect([...hit]).toEqual(expect.arrayContaining(lost));
  });

  test('loses at most one block if a bit of its log flips', {
    timeout: flips * 120_000,
  }, async () => {
    const log = `${file}-wal`;
    const all = { start: 0, end: statSync(join(killed, log)).size };
    for (let round = 0; round < 3 * flips; round++) {
      const prng = prngFor(`log ${round}`);
      const lost = await lostAfter(killed, (dir) => flipBit(join(dir, log), all, prng));
      expect(lost.length, `round ${round}`).toBeLessThanOrEqual(file === rows ? 1 : 0);
    }
  });

  test('loses no block to an older log', async () => {
    const log = `${file}-wal`;
    expect(await lostAfter(intact, (dir) => cpSync(join(older, log), join(dir, log)))).toEqual([]);
  });
});

test('a table that has lost its last commits costs no block', async () => {
  expect(await lostAfter(killed, (dir) => rmSync(join(dir, `${table}-wal`)))).toEqual([]);
  const stale = (dir: string) => {
    for (const name of [table, `${table}-wal`]) cpSync(join(older, name), join(dir, name));
  };
  expect(await lostAfter(intact, stale)).toEqual([]);
});

test.each([
  ['an empty leaf that becomes an inner page', table, 'index leaf of blocks_lost', 0],
  ['a header that forbids writes', rows, 'header of sqlite_schema', 18],
])("it opens at once after what SQLite's check misses: %s", async (_, file, kind, offset) => {
  const at = present(kindsOf(file).get(kind)?.[0], kind).start + offset;
  const flip = (dir: string) => {
    const bytes = readFileSync(join(dir, file));
    bytes.writeUInt8(bytes.readUInt8(at) ^ 8, at);
    writeFileSync(join(dir, file), bytes);
  };
  expect(await lostAfter(intact, flip)).toEqual([]);
});
