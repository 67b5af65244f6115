/** Runs against a folder: what they send, and what the target alone restores afterwards. */
import {
  chownSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { checkPack } from '#files/backup/pack-check.ts';
import {
  openOrInitRepository,
  openRepository,
  reopenRepository,
  trimPassphraseIfNeeded,
} from '#files/backup/repository.ts';
import type { Target } from '#files/backup/targets/api.ts';
import { openTarget } from '#files/backup/targets/open-target.ts';
import { filesBelow, flipByte } from '../../../e2e/shared/backup-target.ts';
import { needs } from '../../../machine.ts';
import { fakeCluster, owner, packsOf, textsOf, treeOf } from './fake-cluster.ts';

test('a run reads only the changed path, and stores a shared block once', async () => {
  const fake = await fakeCluster();
  const { node, leaf } = fake;
  const kept = treeOf(fake, 0);
  const roots = [node(kept, leaf(1), leaf(1), leaf(50, 0)), kept, leaf(2)];
  fake.pin(...roots);
  expect((await fake.backUp()).sentBlocks).toBe(fake.blocks.size);

  const added = leaf(51, 200_000);
  const next = node(kept, added);
  fake.pin(next);
  fake.asked.length = 0;
  rmSync(join(fake.scratch, 'cache'), { recursive: true });
  await fake.backUp();
  expect(fake.asked.sort()).toEqual(textsOf(next, added));
  expect(await fake.restore()).toEqual({ roots: textsOf(...roots, next), problems: [] });
});

test.each([
  ['is missing', (path: string) => rmSync(path)],
  ['is cut off', (path: string) => truncateSync(path, 1000)],
])(
  'a pack of leaves that %s is sent again, although its parents are elsewhere',
  async (_, harm) => {
    const fake = await fakeCluster();
    const leaves = [1, 2, 3, 4].map((seed) => fake.leaf(seed));
    fake.pin(...leaves);
    await fake.backUp();
    const [pack = ''] = readdirSync(join(fake.folder, 'g1/packs'));
    for (const leaf of leaves) fake.unpin(leaf);
    const inner = fake.node(...leaves);
    fake.pin(inner);
    await fake.backUp();
    const [top, other] = [fake.node(inner), fake.leaf(9)];
    fake.unpin(inner);
    fake.pin(top, other);
    await fake.backUp();

    harm(join(fake.folder, 'g1/packs', pack));
    expect(await fake.restore()).toEqual({
      roots: textsOf(other),
      problems: [expect.stringContaining(pack)],
    });
    expect(await fake.backUp()).toMatchObject({
      sentBlocks: 6,
      problems: [expect.stringContaining(pack)],
    });
    expect((await fake.restore()).roots).toEqual(textsOf(top, other));
    expect((await fake.backUp()).sentBlocks).toBe(0);
  },
);

test('the sample finds a flipped bit, and the same run replaces the pack', async () => {
  const fake = await fakeCluster();
  const root = fake.node(fake.leaf(1), fake.leaf(2));
  fake.pin(root);
  await fake.backUp();
  const pack = basename(packsOf(fake)[0] ?? '');
  flipByte(join(fake.folder, 'g1/packs', pack), 5000);
  expect(await fake.backUp()).toMatchObject({
    sentBlocks: 3,
    problems: [expect.stringContaining(pack)],
  });
  expect((await fake.restore()).roots).toEqual(textsOf(root));
});

test('a pack whose index is lost still restores', async () => {
  const fake = await fakeCluster();
  const root = treeOf(fake, 0);
  fake.pin(root);
  await fake.backUp();
  rmSync(join(fake.folder, 'g1/indexes'), { recursive: true });
  expect((await fake.restore()).roots).toEqual(textsOf(root));
});

test('a block that the cluster lacks leaves its pins incomplete, until it is back', async () => {
  const fake = await fakeCluster();
  const lost = fake.leaf(1);
  const shared = fake.node(lost, fake.leaf(2));
  const [one, two, whole] = [fake.node(shared), fake.node(shared, fake.leaf(3)), fake.leaf(4)];
  fake.pin(one, two, whole);
  fake.blocks.delete(`${lost}`);
  for (const _ of ['first', 'second'])
    expect((await fake.backUp()).manifest.pinsMissing.sort()).toEqual(textsOf(one, two));
  expect((await fake.restore()).roots).toEqual(textsOf(whole));
  fake.leaf(1);
  expect((await fake.backUp()).manifest.pinsMissing).toEqual([]);
  expect((await fake.restore()).roots).toEqual(textsOf(one, two, whole));
});

test('a pin is sent whole, although it shares nodes with one that is given up', async () => {
  const fake = await fakeCluster();
  const { node, leaf } = fake;
  const lost = Array.from({ length: 100 }, (_, seed) => leaf(seed, 10));
  const shared = node(node(leaf(200, 10)));
  const broken = node(shared, ...lost);
  // The first waits for the shared node, and the second comes to it after it was given up.
  const healthy = [node(node(shared)), node(node(node(node(shared))))];
  fake.pin(broken, ...healthy);
  for (const cid of lost) fake.blocks.delete(`${cid}`);
  expect((await fake.backUp()).manifest.pinsMissing).toEqual(textsOf(broken));
  expect((await fake.restore()).roots).toEqual(textsOf(...healthy));
  fake.asked.length = 0;
  await fake.backUp();
  expect(fake.asked.sort()).toEqual(textsOf(broken, ...lost));
});

test('a response that breaks off is continued, and a wrong block is refused', async () => {
  const fake = await fakeCluster();
  const root = treeOf(fake, 0);
  fake.pin(root);
  let isCut = false;
  const readBlocks: typeof fake.source.readBlocks = async function* (wanted) {
    const cuts = !isCut && wanted.length > 2;
    yield* fake.source.readBlocks(cuts ? wanted.slice(0, 2) : wanted);
    isCut ||= cuts;
    if (cuts) throw new AgentError('unavailable', 'cut off');
  };
  await fake.backUp({ from: { ...fake.source, readBlocks, isTransient: () => true } });
  expect([isCut, (await fake.restore()).roots]).toEqual([true, textsOf(root)]);

  const wrong = fake.leaf(99);
  fake.blocks.set(`${wrong}`, Buffer.from('other bytes'));
  fake.pin(wrong);
  await expect(fake.backUp()).rejects.toThrow('does not match its hash');
});

test('a wrong key, another cluster and a folder with other files are refused', async () => {
  const fake = await fakeCluster();
  await fake.backUp();
  const before = filesBelow(fake.folder);
  await expect(openRepository(fake.target, Buffer.from('wrong'))).rejects.toMatchObject({
    code: 'forbidden',
  });
  await expect(
    openOrInitRepository(fake.target, { ...owner, clusterId: 'f'.repeat(32) }),
  ).rejects.toMatchObject({ code: 'cluster-mismatch' });
  await expect(openOrInitRepository(await openTarget(fake.scratch, {}), owner)).rejects.toThrow(
    'but no key.age',
  );
  await expect(
    openOrInitRepository(await openTarget(join(fake.scratch, 'unmounted/a'), {}), owner),
  ).rejects.toThrow('mount its disk');
  expect(filesBelow(fake.folder)).toEqual(before);
});

test("a generation's copy stands in for a damaged key, and a damaged cache is rebuilt", async () => {
  const fake = await fakeCluster();
  fake.pin(fake.leaf(1));
  await fake.backUp();
  flipByte(join(fake.folder, 'key.age'), 200);
  const cache = join(fake.scratch, 'cache');
  for (const name of readdirSync(cache)) writeFileSync(join(cache, name), 'no database'.repeat(99));
  expect((await fake.backUp()).sentBlocks).toBe(0);
});

test("a nightly run takes only the cluster's target, and no empty mount point", async () => {
  const fake = await fakeCluster();
  mkdirSync(fake.folder);
  await expect(reopenRepository(fake.target, owner)).rejects.toThrow('mount its disk');
  expect(readdirSync(fake.folder)).toEqual([]);
  await fake.backUp();
  await reopenRepository(fake.target, owner);
  await expect(
    reopenRepository(fake.target, { ...owner, clusterId: 'f'.repeat(32) }),
  ).rejects.toMatchObject({ code: 'cluster-mismatch' });
});

test("what root adds belongs to the target's owner", async (context) => {
  needs("root's rights", context);
  const fake = await fakeCluster();
  mkdirSync(fake.folder);
  chownSync(fake.folder, 1234, 5678);
  fake.pin(fake.leaf(1));
  await fake.backUp();
  for (const path of readdirSync(fake.folder, { recursive: true, encoding: 'utf8' }))
    expect(statSync(join(fake.folder, path)), path).toMatchObject({ uid: 1234, gid: 5678 });
});

test('a restore reads the leaves once, and a sample reads only a part of its pack', async () => {
  const fake = await fakeCluster();
  const objects = Array.from({ length: 40 }, (_, seed) => fake.node(fake.leaf(seed)));
  // As roots, the objects are done one after another: a leaf, and then its node.
  fake.pin(...objects);
  await fake.backUp({ packBytes: 2_000_000 });
  let readBytes = 0;
  const target: Target = {
    ...fake.target,
    async *get(path, span) {
      for await (const chunk of fake.target.get(path, span)) {
        readBytes += chunk.length;
        yield chunk;
      }
    },
  };
  expect((await fake.restore(target)).roots).toEqual(textsOf(...objects));
  expect(readBytes).toBeLessThan(1_400_000);

  readBytes = 0;
  const repository = { ...(await fake.open()), target };
  const generation = present(repository.generations[0], 'a generation');
  const pack = basename(packsOf(fake)[0] ?? '', '.car.age');
  expect(await checkPack(repository, generation, pack, { sampleBytes: 100_000 })).toBeNull();
  expect(readBytes).toBeGreaterThan(90_000);
  expect(readBytes).toBeLessThan(400_000);
});

test.each([
  ['its folder', /packs/, ''],
  ['its folder', /list\.age/, ''],
  ['its folder', /snapshots.*json/, ''],
  ['its packs', /list\.age/, 'g1/packs'],
])('a run fails if the target loses %s before it takes %s', async (_, moment, lost) => {
  const fake = await fakeCluster();
  fake.pin(treeOf(fake, 0));
  await fake.backUp();
  fake.pin(fake.leaf(99));
  const put: Target['put'] = (path, open) => {
    if (moment.test(path)) rmSync(join(fake.folder, lost), { recursive: true });
    return fake.target.put(path, open);
  };
  await expect(fake.backUp({ to: { ...fake.target, put } })).rejects.toThrow(
    /lost .* during the run/,
  );
});

test.each([
  ['a long passphrase', ' a long passphrase \r\n\n'],
  ['it ends in a space ', 'it ends in a space '],
])('the key %j opens its target when it is given as %j', async (own, given) => {
  const { target } = await fakeCluster();
  await openOrInitRepository(target, { ...owner, passphrase: Buffer.from(own) });
  expect(`${await trimPassphraseIfNeeded(target, Buffer.from(given))}`).toBe(own);
});
