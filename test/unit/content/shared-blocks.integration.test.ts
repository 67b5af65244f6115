/** Pins that share subtrees: what they cost, what they keep, and what damage does to them. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { findDefect } from '#base/system/sqlite-defect.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { linksOf } from '#content/ipld/dag.ts';
import { contradictions } from '#content/stores/content-schema.ts';
import { pinHere } from '../../conformance/content.ts';
import { embeddedBlocks } from '../../e2e/stored-blocks.ts';
import { type Block, carBytes, folderBlock, isStored, rawBlock, shardBlock } from './dag-blocks.ts';
import { createEnginePlace, type EngineFixture, meet, type Open } from './engine-fixture.ts';
import { turnLinksIntoLists } from './old-stores.ts';

let place: EngineFixture;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

const known = new Map<string, Block>();
function noted(block: Block): Block {
  known.set(`${block.cid}`, block);
  return block;
}
const file = (text: string): Block => noted(rawBlock(text));
const folder = (entries: readonly Block[]): Block =>
  noted(folderBlock(Object.fromEntries(entries.map((entry, i) => [`${1e6 + i}`, entry]))));

/** Every node below the root, the root first. */
function nodesOf(root: Block): Block[] {
  const nodes = new Set([root]);
  for (const { cid, bytes } of nodes)
    for (const link of linksOf(cid, bytes)) nodes.add(known.get(`${link.cid}`) as Block);
  return [...nodes];
}
const blocksOf = (root: Block) => new Map(nodesOf(root).map((one) => [blockKey(one.cid), one]));
const bytesOf = (blocks: Iterable<Block>) =>
  [...blocks].reduce((sum, b) => sum + b.bytes.length, 0);

/** Sends only the nodes that `base` lacks. */
async function add({ engine }: Open, root: Block, base?: Block) {
  const old = new Set(base && nodesOf(base));
  const car = carBytes([
    root,
    ...nodesOf(root)
      .slice(1)
      .filter((node) => !old.has(node)),
  ]);
  const [item] = await engine.addCar(Readable.from([car]), () => null, [], base && `${base.cid}`);
  engine.unclaimAdded([`${root.cid}`]);
  return item;
}

const tableOf = ({ dir }: Open): string => join(dir, 'content.sqlite');
const defectOf = (node: Open) => findDefect({ path: tableOf(node), contradictions });
const stateOf = async ({ engine }: Open, { cid }: Block) =>
  (await engine.pinsOf([`${cid}`]))[0]?.state;

function rowsOf(node: Open, table: string): number {
  using db = new DatabaseSync(tableOf(node), { readOnly: true });
  return Number(db.prepare(`SELECT count(*) AS n FROM ${table}`).get()?.n);
}

/** Versions of a tree of `width` folders of `width` files. Each changes the first file. */
function versionsOf(count: number, width: number) {
  const files = Array.from({ length: width }, (_, i) =>
    Array.from({ length: width }, (_, k) => file(`file ${i} ${k}`)),
  );
  const others = files.slice(1).map(folder);
  const roots = Array.from({ length: count }, (_, version) =>
    folder([folder([file(`version ${version}`), ...(files[0] ?? [])]), ...others]),
  );
  return { roots: roots as [Block, Block, ...Block[]], shared: files[1]?.[1] as Block };
}

test('a running collection spares the blocks of content that is pinned again', async () => {
  const junk = folder(Array.from({ length: 600 }, (_, i) => file(`junk ${i}`)));
  // Large blocks are files. So the pin's own walk waits at each level, and the collection passes it.
  const longName = 'n'.repeat(20_000);
  let deep = file('at the bottom');
  for (let level = 0; level < 100; level++) deep = noted(folderBlock({ [longName]: deep }));
  const node = await place.openHere('a');
  for (const root of [junk, deep]) await add(node, root);
  for (const root of [junk, deep]) await node.engine.unpin(`${root.cid}`);
  const stored = rowsOf(node, 'blocks');
  const collecting = node.engine.collectGarbage();
  while (rowsOf(node, 'blocks') === stored) await nextTurn();
  node.engine.pin(`${deep.cid}`);
  expect((await collecting).blocks).toBe(nodesOf(junk).length);
  expect(nodesOf(deep).filter((block) => !isStored(node.dir, block))).toEqual([]);
});

describe('a new version', () => {
  test('is added and fetched without a read of the blocks that it shares', async () => {
    const { roots, shared } = versionsOf(2, 20);
    const [first, second] = roots;
    const source = await place.openHere('a');
    const target = await place.openHere('b');
    meet(source, target);
    await add(source, first);
    await pinHere(target.engine, `${first.cid}`);
    const rows = rowsOf(target, 'links');
    // A read would notice this.
    for (const node of [source, target]) embeddedBlocks(node.dir).overwrite(shared.cid, 'rot');

    const count = { blocks: blocksOf(second).size, bytes: bytesOf(blocksOf(second).values()) };
    expect(await add(source, second, first)).toMatchObject(count);
    await pinHere(target.engine, `${second.cid}`);
    expect(await target.engine.pinsOf([`${second.cid}`])).toMatchObject([
      { blocks: count.blocks, bytesTotal: count.bytes },
    ]);
    expect([source.damage, target.damage]).toEqual([[], []]);
    expect(rowsOf(target, 'links') - rows).toBe(1 + 20 + 21);
    await expect(target.engine.verify(`${second.cid}`)).rejects.toMatchObject({ code: 'damaged' });
  });

  test('of a wide folder adds rows only near its change, and leaves none behind', async () => {
    const files = Array.from({ length: 1000 }, (_, i) => file(`wide ${i}`));
    const first = folder(files);
    const second = folder(files.with(500, file('changed')));
    const node = await place.openHere('a');
    await add(node, first);
    const rows = rowsOf(node, 'links');
    expect(await add(node, second, first)).toMatchObject({ blocks: 1001 });
    expect(rowsOf(node, 'links') - rows).toBeLessThan(250);
    await node.engine.unpin(`${first.cid}`);
    expect(await node.engine.collectGarbage()).toMatchObject({ blocks: 2 });
    expect(await node.engine.verify(`${second.cid}`)).toMatchObject({ blocks: 1001 });
    expect(defectOf(node)).toBeNull();
    await node.engine.unpin(`${second.cid}`);
    expect(await node.engine.collectGarbage()).toMatchObject({ blocks: 1001 });
    expect([rowsOf(node, 'nodes'), rowsOf(node, 'links')]).toEqual([0, 0]);
  });

  test('hashes the shared blocks again once the node has doubted its whole store', async () => {
    const { roots, shared } = versionsOf(2, 10);
    const [first, second] = roots;
    const node = await place.openHere('a');
    await add(node, first);
    await add(node, file('read first'));
    embeddedBlocks(node.dir).overwrite(shared.cid, 'rot');
    await node.engine.verify(`${file('read first').cid}`, { id: 'a', isUrgent: true });
    await node.stop();
    const again = await place.openHere('a');
    await expect(add(again, second, first)).rejects.toMatchObject({ code: 'unavailable' });
    expect(again.damage).toHaveLength(1);
    expect(await stateOf(again, first)).not.toBe('pinned');
  });
});

/** Ten versions of one folder of 200 files, which share spans and no block with links. */
function wideVersions(): ReturnType<typeof versionsOf> {
  const files = Array.from({ length: 200 }, (_, i) => file(`wide ${i}`));
  const roots = Array.from({ length: 10 }, (_, i) => folder([file(`version ${i}`), ...files]));
  return { roots: roots as [Block, Block, ...Block[]], shared: files[100] as Block };
}

test.each([
  ['a subfolder', () => versionsOf(10, 10)],
  ['a wide folder', wideVersions],
])('damage in %s that ten versions share doubts all, and is repaired once', async (_, make) => {
  const { roots, shared } = make();
  const source = await place.openHere('a');
  const target = await place.open('b');
  for (const node of [source, target]) for (const root of roots) await add(node, root);
  embeddedBlocks(target.dir).overwrite(shared.cid, 'rot');
  await expect(target.engine.verify(`${roots[0].cid}`)).rejects.toMatchObject({ code: 'damaged' });
  for (const root of roots) expect(await stateOf(target, root)).not.toBe('pinned');

  meet(source, target);
  for (const root of roots) await expect.poll(() => stateOf(target, root)).toBe('pinned');
  expect(isStored(target.dir, shared)).toBe(true);
  const types = target.events.map(({ type }) => type);
  expect(types.filter((type) => type.includes('damage'))).toEqual([
    'content-damage',
    'damage-repaired',
  ]);
  expect(defectOf(target)).toBeNull();
});

test('a pass of the scrub reads each block once, and the next pass reads it again', async () => {
  const { roots } = versionsOf(3, 5);
  const node = await place.openHere('a');
  for (const root of roots) await add(node, root);
  for (const id of ['first', 'second']) {
    const read: number[] = [];
    for (const { cid } of roots)
      read.push((await node.engine.verify(`${cid}`, { id, isUrgent: false })).blocks);
    expect(read).toEqual([blocksOf(roots[0]).size, 3, 3]);
  }
});

test('a pin that takes several transactions to record and to release loses no shared block', async () => {
  const { roots } = versionsOf(2, 110);
  const [first, second] = roots;
  const node = await place.openHere('a');
  await add(node, first);
  await add(node, second, first);
  await node.engine.unpin(`${first.cid}`);
  expect(await node.engine.collectGarbage()).toMatchObject({ blocks: 3 });
  expect(await node.engine.verify(`${second.cid}`)).toMatchObject({
    blocks: blocksOf(second).size,
  });
  await node.engine.unpin(`${second.cid}`);
  await node.stop();

  const again = await place.openHere('a');
  expect(await again.engine.collectGarbage()).toMatchObject({ blocks: blocksOf(second).size });
  expect(['blocks', 'nodes', 'links', 'loose'].map((name) => rowsOf(again, name))).toEqual([
    0, 0, 0, 0,
  ]);
});

test.each([
  ['that this process removed', false],
  ['that was removed before a restart', true],
])('a collection spares a version %s, whose base goes while it runs', async (_, restarts) => {
  const { roots } = versionsOf(2, 30);
  const [first, second] = roots;
  const old = folder(Array.from({ length: 600 }, (_, i) => file(`old ${i}`)));
  let node = await place.openHere('a');
  for (const root of [...roots, old]) await add(node, root);
  for (const { cid } of [old, second]) await node.engine.unpin(`${cid}`);
  if (restarts) {
    await node.stop();
    node = await place.openHere('a');
  }
  const collecting = node.engine.collectGarbage([`${second.cid}`]);
  await expect.poll(() => isStored(node.dir, file('old 0')), { interval: 1 }).toBe(false);
  await node.engine.unpin(`${first.cid}`);
  await collecting;
  expect(nodesOf(old).filter((block) => isStored(node.dir, block))).toEqual([]);
  expect([first, second].flatMap(nodesOf).filter((one) => !isStored(node.dir, one))).toEqual([]);
});

test('a collection keeps exactly the versions that were removed last and are spared', async () => {
  const { roots } = versionsOf(5, 30);
  const node = await place.openHere('a');
  for (const root of roots) await add(node, root);
  for (const { cid } of roots) await node.engine.unpin(`${cid}`);
  const all = new Set(roots.flatMap(nodesOf));
  for (let from = 0; from <= roots.length; from++) {
    const spared = roots.slice(from);
    await node.engine.collectGarbage(spared.map(({ cid }) => `${cid}`));
    const stored = [...all].filter((block) => isStored(node.dir, block));
    expect(new Set(stored.map(({ cid }) => `${cid}`))).toEqual(
      new Set(spared.flatMap(nodesOf).map(({ cid }) => `${cid}`)),
    );
  }
});

test('a remembered file is not mistaken for the block that has taken its number', async () => {
  // Only files are shared. A folder's number would not fit a file, and that alone would be noticed.
  const files = Array.from({ length: 20 }, (_, i) => file(`kept ${i}`));
  const first = folder(files);
  const second = folder([...files, file('new')]);
  const node = await place.openHere('a');
  await add(node, first);
  await add(node, second, first);
  for (const { cid } of [first, second]) await node.engine.unpin(`${cid}`);
  await node.engine.collectGarbage();
  const other = folder(Array.from({ length: 600 }, (_, i) => file(`other ${i}`)));
  await add(node, other);
  await add(node, second);
  await node.engine.unpin(`${other.cid}`);
  expect(await node.engine.collectGarbage()).toMatchObject({ blocks: blocksOf(other).size });
  expect(nodesOf(second).filter((block) => !isStored(node.dir, block))).toEqual([]);
  expect(defectOf(node)).toBeNull();
});

/** Each node links to some earlier ones, perhaps among many files, or has one's bytes raw. */
const dags = fc.array(fc.array(fc.nat(), { maxLength: 6 }), { minLength: 2, maxLength: 40 });
const steps = fc.array(fc.tuple(fc.constantFrom('add', 'add', 'unpin'), fc.nat()), {
  maxLength: 12,
});

test('counts, own bytes, challenges and collections agree with a model', async () => {
  let run = 0;
  await fc.assert(
    fc.property(dags, steps, async (dag, ops) => {
      run += 1;
      const many = Array.from({ length: 60 }, (_, i) => file(`wide ${i}`));
      const nodes = [file('first'), folder(many)];
      const earlier = (n: number) => nodes[n % nodes.length] as Block;
      for (const [i, picks] of dag.entries())
        if (picks.length === 0) nodes.push(file(`leaf ${i}`));
        else if (picks.length === 1) nodes.push(noted(rawBlock(earlier(picks[0] ?? 0).bytes)));
        else if (picks.length < 5) nodes.push(folder(picks.map(earlier)));
        else
          nodes.push(folder(many.toSpliced((picks[0] ?? 0) % 60, i % 20, ...picks.map(earlier))));
      const node = await place.openHere(`a${run}`);
      const pinned = new Set<Block>();
      for (const [op, pick] of ops) {
        const root = known.get(`${earlier(pick).cid}`) as Block;
        if (op === 'unpin') {
          await node.engine.unpin(`${root.cid}`);
          pinned.delete(root);
          continue;
        }
        const blocks = blocksOf(root);
        const count = { blocks: blocks.size, bytes: bytesOf(blocks.values()) };
        expect(await add(node, root, [...pinned].at(-1))).toMatchObject(count);
        pinned.add(root);
      }
      await node.engine.collectGarbage();
      const needed = new Set([...pinned].flatMap((root) => [...blocksOf(root).keys()]));
      for (const block of nodes)
        expect(isStored(node.dir, block)).toBe(needed.has(blockKey(block.cid)));
      expect(defectOf(node)).toBeNull();

      // Its store has shared nothing.
      const [root] = pinned;
      const other = await place.openHere(`b${run}`);
      if (root !== undefined) {
        const cid = `${root.cid}`;
        await add(other, root);
        for (const pick of [0, 1, 5, 77, 2 ** 39]) {
          const index = pick % blocksOf(root).size;
          const proofs = async ({ engine }: Open) => [
            await engine.challenge(cid, pick, 'nonce'),
            await engine.prove(cid, index, 'nonce'),
          ];
          expect(await proofs(node)).toEqual(await proofs(other));
        }
        const [size] = await node.engine.sizesOf([cid]);
        await node.engine.unpin(cid);
        expect(size?.ownBytes).toBe((await node.engine.collectGarbage()).bytes);
      }
      await Promise.all([node.stop(), other.stop()]);
    }),
    { numRuns: 40, endOnFailure: true },
  );
});

test('the block lists of older releases become the same links', async () => {
  const { roots } = versionsOf(2, 10);
  const old = await place.openHere('a');
  for (const root of roots) await add(old, root);
  const links = rowsOf(old, 'links');
  const proof = await old.engine.challenge(`${roots[1].cid}`, 1234, 'nonce');
  await old.stop();
  turnLinksIntoLists(old.dir);

  const node = await place.openHere('a');
  expect(await node.engine.collectGarbage()).toEqual({ blocks: 0, bytes: 0 });
  for (const root of roots) await expect.poll(() => stateOf(node, root)).toBe('pinned');
  expect(await node.engine.collectGarbage()).toEqual({ blocks: 0, bytes: 0 });
  expect([node.damage, rowsOf(node, 'links'), defectOf(node)]).toEqual([[], links, null]);
  expect(await node.engine.challenge(`${roots[1].cid}`, 1234, 'nonce')).toBe(proof);
});

test('a sorted listing finds a damaged shard, and serves none of its entries', async () => {
  const node = await place.openHere('sorted');
  const leaf = rawBlock('leaf');
  const inner = shardBlock({ '00right': leaf });
  const top = shardBlock({ '00': inner });
  await node.engine.addCar(Readable.from([carBytes([top, inner, leaf])]), () => undefined);
  embeddedBlocks(node.dir).overwrite(inner.cid, shardBlock({ '00wrong': leaf }).bytes);
  const order = { sort: 'name', descending: false, offset: 0, limit: 10 } as const;
  const where = { cid: `${top.cid}`, root: `${top.cid}` };
  await expect(node.engine.sortedPage(where, order, { timeoutMs: 100 })).rejects.toThrow();
  expect(node.damage).toMatchObject([{ detail: expect.stringContaining('match its hash') }]);
});
