/** `backup ls` with a snapshot, and with a path. */
import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { type Files, fakeCluster, packsOf } from './fake-cluster.ts';

test('a snapshot lists its names and pins, also those that were removed since', async () => {
  const fake = await fakeCluster();
  const leaf = fake.leaf(1);
  fake.pin(leaf);
  const cid = await fake.setName('site', { a: fake.file(2) });
  const { id } = (await fake.backUp()).manifest;
  fake.unpin(leaf);
  const later = (await fake.backUp()).manifest.id;
  const { names, pins } = await fake.json('backup', 'ls', id);
  expect(names).toEqual([{ name: 'site', cid }]);
  expect(pins).toContainEqual(expect.objectContaining({ cid: `${leaf}` }));
  const { out } = await fake.cli('backup', 'ls', later);
  expect([out.includes('@site'), out.includes(`${leaf}`)]).toEqual([true, false]);
  expect(await fake.json('backup', 'ls', 'other')).toMatchObject({ code: 'not-found' });
});

test('a path lists the snapshots in which it changed, and no others', async () => {
  const fake = await fakeCluster();
  const [one, two, other] = [fake.file(1), fake.file(2), fake.file(3)];
  const states: (Files | null)[] = [
    { other },
    { other, 'f/doc': one },
    { 'f/doc': one },
    { 'f/doc': two },
    { 'f/doc': one },
    null,
  ];
  const ids: string[] = [];
  for (const files of states) {
    await fake.setName('b', files);
    ids.push((await fake.backUp()).manifest.id);
  }
  expect(await fake.json('backup', 'ls', '@b/f/doc')).toMatchObject({
    exit: 0,
    changes: [
      { snapshot: ids[1], change: 'added', cid: one },
      { snapshot: ids[3], change: 'changed', cid: two },
      { snapshot: ids[4], change: 'changed', cid: one },
      { snapshot: ids[5], change: 'removed', cid: null },
    ],
  });
  expect(await fake.json('backup', 'ls', '@b/none')).toMatchObject({ code: 'not-found' });
});

test('a snapshot whose folders are lost does not count as a removal', async () => {
  const fake = await fakeCluster();
  await fake.setName('b', { doc: fake.file(1) });
  await fake.backUp();
  for (const pack of packsOf(fake)) rmSync(pack);
  const listed = await fake.json('backup', 'ls', '@b/doc');
  expect(listed).toMatchObject({ exit: 9, changes: [{ change: 'unknown' }] });
});
