/** What `backup verify` finds. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { verifyGeneration } from '../../../src/backup/verify-target.ts';
import { present } from '../../../src/base/assert.ts';
import { flipByte } from '../../e2e/shared/backup-target.ts';
import { type Fake, fakeCluster, verifyOptionsOf } from './fake-cluster.ts';

async function verify(fake: Fake) {
  const repository = await fake.open();
  return verifyGeneration(
    repository,
    present(repository.generations.at(-1), 'a generation'),
    verifyOptionsOf(fake),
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
