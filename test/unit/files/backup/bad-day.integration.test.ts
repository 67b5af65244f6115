/** Single troubles of a target or its cache that the model test does not draw. */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import { isComplete } from '#files/backup/snapshots.ts';
import { ArchivedError, type Target } from '#files/backup/targets/api.ts';
import { flipByte } from '../../../e2e/shared/backup-target.ts';
import { pin } from '../../cluster/catalog/log-writer.ts';
import { type Files, fakeCluster, packsOf, treeOf } from './fake-cluster.ts';
import { restoreForms } from './restore-forms.ts';

test('a damaged pack is named with its pins, and the next run mends the older snapshot too', async () => {
  const fake = await fakeCluster();
  const harmed = fake.node(fake.node(fake.leaf(1)));
  fake.pin(harmed);
  await fake.backUp();
  const [pack = ''] = packsOf(fake);
  fake.pin(fake.leaf(2));
  await fake.backUp();
  flipByte(pack, 1000);
  const affected = { count: 1, first: [{ cid: `${harmed}` }] };
  expect(await fake.json('backup', 'verify')).toMatchObject({
    exit: 1,
    problems: [expect.stringContaining(`${basename(pack)} is damaged`)],
    snapshots: [{ affected }, { affected }],
  });
  expect((await fake.cli('backup', 'ls')).out).toMatch(/DAMAGED\n.*DAMAGED\n/);
  expect((await fake.backUp()).sentBlocks).toBe(3);
  expect((await fake.cli('backup', 'verify')).code).toBe(0);
});

test('a pin that never had a copy is listed, and fails nothing', async () => {
  const fake = await fakeCluster();
  const cid = fake.file(1);
  fake.blocks.clear();
  fake.bench.run({ ...pin(cid), bytes: null, blocks: null });
  const { manifest } = await fake.backUp();
  expect([manifest.pinsMissing, isComplete(manifest)]).toEqual([[cid], true]);
  const told = { exit: 0, lacking: [{ what: cid, cause: 'excused' }] };
  expect(await fake.json('backup', 'verify')).toMatchObject(told);
  expect(await (await restoreForms(fake)).whole({})).toMatchObject(told);
});

test('a lost file of a sharded folder is replaced by its older version, or left out', async () => {
  const fake = await fakeCluster();
  const same = fake.file(0, 10);
  const many = Object.fromEntries(
    Array.from({ length: 1000 }, (_, at) => [`${at}`.padEnd(240, '-'), same]),
  );
  await fake.setName('a', { ...many, changed: same, removed: same });
  const { manifest } = await fake.backUp({ packBytes: 1e6 });
  await fake.setName('a', { ...many, changed: fake.file(1), added: fake.file(1), fine: same });
  fake.blocks.delete(fake.file(1));
  await fake.backUp();
  const { files, lost } = await (await restoreForms(fake)).only('@a');
  expect(files).toEqual({ ...many, changed: same, fine: same });
  expect(new Set(lost)).toEqual(
    new Set([
      { path: 'added', olderIn: null },
      { path: 'changed', olderIn: manifest.id },
    ]),
  );
});

test('without both catalogs, a whole restore names the snapshot before, and --only works', async () => {
  const fake = await fakeCluster();
  const before = await fake.backUp();
  const files = { x: fake.file(1, 3_000_000) };
  await fake.setName('a', files);
  const { manifest } = await fake.backUp();
  for (const part of ['backup', 'spare'])
    rmSync(join(fake.folder, `g1/snapshots/${manifest.id}.${part}.age`));
  const forms = await restoreForms(fake);
  expect(await forms.whole({})).toMatchObject({
    exit: 1,
    detail: expect.stringContaining(`--snapshot ${before.manifest.id}`),
  });
  expect(await forms.only('@a')).toMatchObject({ exit: 0, files });
});

test('the files of a removed name come back only when they are asked for', async () => {
  const fake = await fakeCluster();
  const old = fake.file(1);
  const nights: (Files | null)[] = [{ old, x: old }, null, { x: fake.file(2) }];
  for (const files of nights) {
    await fake.setName('a', files);
    fake.blocks.delete(fake.file(2));
    await fake.backUp();
  }
  const forms = await restoreForms(fake);
  expect((await forms.only('@a')).lost).toEqual([{ path: 'x', olderIn: null }]);
  expect(await forms.only('@a/old')).toMatchObject({ exit: 0, files: { old } });
});

test('an earlier version stands in only if it is newer than the snapshot before', async () => {
  const fake = await fakeCluster();
  const forms = await restoreForms(fake);
  const move = (seed: number, ...earlier: string[]) =>
    fake.setName('a', { x: fake.file(seed) }, earlier);
  const first = await move(1);
  const saved = await move(2, first);
  await fake.backUp();
  fake.blocks.delete(await move(3, first));
  await fake.backUp();
  expect(await forms.only('@a')).toMatchObject({ exit: 0, cid: saved });
  const between = await move(4, first);
  fake.blocks.delete(await move(5, between, first));
  await fake.backUp();
  expect(await forms.only('@a')).toMatchObject({ exit: 0, cid: between });
});

test('a stray file does not hide the spare key, and a run writes the key again', async () => {
  const fake = await fakeCluster();
  await fake.backUp();
  rmSync(join(fake.folder, 'key.age'));
  for (const name of ['.DS_Store', 'a note']) writeFileSync(join(fake.folder, name), '');
  expect((await fake.backUp()).problems).toEqual([
    'key.age is damaged or missing; it was written again',
  ]);
  expect((await fake.backUp()).problems).toEqual([]);
});

test('a run warns of archived packs, and relies on them', async () => {
  const fake = await fakeCluster();
  fake.pin(treeOf(fake, 0));
  await fake.backUp();
  const get: Target['get'] = async function* (path, span) {
    if (/packs|snapshots/.test(path)) throw new ArchivedError(`${path} is archived`);
    yield* fake.target.get(path, span);
  };
  expect(await fake.backUp({ to: { ...fake.target, get } })).toMatchObject({
    sentBlocks: 0,
    problems: [],
    warnings: [expect.stringContaining('archived')],
  });
});

test('a flipped bit in any row of the cache has it built again', async () => {
  const fake = await fakeCluster();
  const root = treeOf(fake, 0);
  fake.pin(root);
  await fake.backUp();
  for (const part of ['"leavesIn"', root.bytes]) {
    const [cache = ''] = globSync(join(fake.scratch, 'cache/*'));
    flipByte(cache, readFileSync(cache).indexOf(part));
    expect(await fake.backUp()).toMatchObject({ sentBlocks: 0, problems: [] });
  }
});

test('a name that lacks a block keeps the snapshot incomplete, also if it was never whole', async () => {
  const fake = await fakeCluster();
  const cid = await fake.setName('a', { lost: fake.file(1), added: fake.file(2) });
  fake.blocks.delete(fake.file(1));
  fake.unpin(cid);
  fake.bench.run({ ...pin(cid), bytes: null, blocks: null });
  expect(isComplete((await fake.backUp()).manifest)).toBe(false);
  expect((await fake.cli('backup', 'verify')).code).toBe(9);
});

test('a restore of a path names lost files rightly, and claims no change that it has not seen', async () => {
  const fake = await fakeCluster();
  const kept = { 'sub/kept': fake.file(2) };
  await fake.setName('a', { ...kept, 'sub/lost': fake.file(1) });
  fake.blocks.delete(fake.file(1));
  await fake.backUp();
  const { textOfOnly } = await restoreForms(fake);
  expect(await textOfOnly('@a/sub')).toContain('LOST  @a/sub/lost');
  await fake.setName('a', kept);
  await fake.setName('b', { x: fake.file(3) });
  await fake.backUp({ only: ['b'] });
  expect(await textOfOnly('@a/sub/kept')).toContain('may have had a newer state');
});

test('a run fails if its new generation is pruned before the first pack', async () => {
  const fake = await fakeCluster();
  await fake.backUp();
  const put: Target['put'] = async (path, open) => {
    await fake.target.put(path, open);
    if (path === 'g2/key.age') await fake.cli('backup', 'prune', '--yes');
  };
  await expect(fake.backUp({ to: { ...fake.target, put }, isNewGeneration: true })).rejects.toThrow(
    'lost g2/key.age',
  );
});
