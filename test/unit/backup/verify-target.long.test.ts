/** What `backup verify` finds, and when `backup prune` deletes. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { prune } from '../../../src/backup/prune.ts';
import { verifyGeneration } from '../../../src/backup/verify-target.ts';
import { present } from '../../../src/base/assert.ts';
import { flipByte } from '../../e2e/shared/backup-target.ts';
import { type Fake, fakeCluster, passphrase, textsOf } from './fake-cluster.ts';

const optionsOf = ({ scratch }: Fake) => ({
  passphrase,
  folder: scratch,
  onProgress: () => undefined,
});

async function verify(fake: Fake) {
  const repository = await fake.open();
  return verifyGeneration(
    repository,
    present(repository.generations.at(-1), 'a generation'),
    optionsOf(fake),
  );
}

test('a damaged pack is named with its pins, and the next run mends the older snapshot too', async () => {
  const fake = await fakeCluster();
  const harmed = fake.node(fake.node(fake.leaf(1)));
  fake.pin(harmed);
  await fake.backUp();
  const [pack = ''] = readdirSync(join(fake.folder, 'g1/packs'));
  fake.pin(fake.leaf(2));
  await fake.backUp();
  flipByte(join(fake.folder, 'g1/packs', pack), 1000);

  const affected = { count: 1, first: [{ cid: `${harmed}` }] };
  expect(await verify(fake)).toMatchObject({
    isIntact: false,
    problems: [expect.stringContaining(`${pack} is damaged`)],
    snapshots: [{ affected }, { affected }],
  });
  expect((await fake.backUp()).sentBlocks).toBe(3);
  expect((await verify(fake)).isIntact).toBe(true);
});

test('older generations go only when the newest is complete and intact', async () => {
  const fake = await fakeCluster();
  const [old, kept] = [fake.leaf(1), fake.leaf(2)];
  fake.pin(old, kept);
  await fake.backUp();
  fake.unpin(old);
  fake.blocks.clear();
  await fake.backUp({ isNewGeneration: true });
  await expect(prune(await fake.open(), optionsOf(fake))).rejects.toThrow('no complete snapshot');

  fake.leaf(2);
  await fake.backUp();
  rmSync(join(fake.folder, 'g2/packs'), { recursive: true });
  await expect(prune(await fake.open(), optionsOf(fake))).rejects.toThrow('is damaged');

  await fake.backUp();
  expect(await prune(await fake.open(), optionsOf(fake))).toMatchObject({ generations: [1] });
  expect(readdirSync(fake.folder).sort()).toEqual(['g2', 'key.age']);
  expect((await fake.restore()).roots).toEqual(textsOf(kept));
});
