/** When `backup prune` deletes, and in which order. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { prune } from '../../../src/backup/prune.ts';
import { type Fake, fakeCluster, textsOf, verifyOptionsOf } from './fake-cluster.ts';

const pruned = async (fake: Fake) => prune(await fake.open(), verifyOptionsOf(fake));

test('a single generation is left alone, even if it is incomplete', async () => {
  const fake = await fakeCluster();
  fake.pin(fake.leaf(1));
  fake.blocks.clear();
  await fake.backUp();
  expect(await pruned(fake)).toEqual({ generations: [], snapshots: 0, bytes: 0 });
});

test('older generations go only when the newest is complete and intact', async () => {
  const fake = await fakeCluster();
  const [old, kept] = [fake.leaf(1), fake.leaf(2)];
  fake.pin(old, kept);
  await fake.backUp();
  fake.unpin(old);
  fake.blocks.clear();
  await fake.backUp({ isNewGeneration: true });
  await expect(pruned(fake)).rejects.toThrow('no complete snapshot');

  fake.leaf(2);
  await fake.backUp();
  rmSync(join(fake.folder, 'g2/packs'), { recursive: true });
  await expect(pruned(fake)).rejects.toThrow('is damaged');

  await fake.backUp();
  const remove = vi.spyOn(fake.target, 'remove');
  expect(await pruned(fake)).toMatchObject({ generations: [1] });
  // An interrupted run must leave no snapshot without its blocks, and no file without its key.
  expect(remove.mock.calls[0]?.[0]).toMatch(/^g1\/snapshots\/.*\.json\.age$/);
  expect(remove).toHaveBeenLastCalledWith('g1/key.age');
  expect(readdirSync(fake.folder).sort()).toEqual(['g2', 'key.age']);
  expect((await fake.restore()).roots).toEqual(textsOf(kept));
});
