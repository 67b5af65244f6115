/** A whole restore whose newest snapshot was made in an outage, and lacks keys or blocks. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { defineRow } from '#base/wire/row.ts';
import { apiTokenRow, apiTokenRows } from '#base/wire/trust/api-token.ts';
import { s3SeedRow, seedIdOf, seedInBackup } from '#base/wire/trust/s3-key.ts';
import { vaultRow } from '#cluster/trust/ca/vault.ts';
import { isComplete } from '#files/backup/snapshots.ts';
import { withSealedKeys } from '#fleet/operations/recovery/name-keys.ts';
import { fakeCluster, passphrase } from '../../files/backup/fake-cluster.ts';
import { scratchHome } from '../command-line.ts';

const seed = Buffer.alloc(32, 1);
const token = {
  sha256: '0'.repeat(64),
  scope: 'write',
  name: null,
  createdAtMs: 0,
  createdBy: 'a',
  expiresAtMs: null,
  revokedAtMs: null,
  revokedBy: null,
  s3Seed: seedIdOf(seed),
} as const;

async function clusterWithS3Key() {
  const fake = await fakeCluster();
  fake.bench.run({ type: 'index.put', ...vaultRow, value: { copies: [] }, expectedVersion: null });
  fake.bench.run(s3SeedRow.put('', { id: token.s3Seed, sealed: '' }));
  fake.bench.run(defineRow(apiTokenRows.prefix, apiTokenRow).put('0'.repeat(12), token));
  const { home, write, run } = scratchHome();
  const flags = ['--key-file', write('key', passphrase), '--data', join(home, 'data')];
  return { fake, restore: () => run(['restore', '--from', fake.folder, ...flags]) };
}

test('that snapshot is incomplete, and its restore says that no S3 key works', async () => {
  const { fake, restore } = await clusterWithS3Key();
  expect(isComplete((await fake.backUp()).manifest)).toBe(false);
  expect(await restore()).toMatchObject({
    code: 9,
    out: expect.stringContaining('so no S3 key works'),
  });
});

test('an older snapshot gives the seed, and is named as the last complete one', async () => {
  const { fake, restore } = await clusterWithS3Key();
  const backupFile = async () =>
    withSealedKeys(await fake.source.backupFile(), new Map([[seedInBackup, seed]]), passphrase);
  const complete = await fake.backUp({ from: { ...fake.source, backupFile } });
  fake.pin(fake.leaf(1));
  await fake.backUp();
  const newest = await fake.backUp();
  const { code, out, err } = await restore();
  expect(code, err).toBe(0);
  expect(out).toContain(`from snapshot ${newest.manifest.id}`);
  expect(out).toContain('\nrestored: the seed of the S3 keys');
  expect(err).toContain(`--snapshot ${complete.manifest.id}`);
});

test('a pin that is lost is listed with its name', async () => {
  const { fake, restore } = await clusterWithS3Key();
  const lost = fake.leaf(1);
  fake.pin(lost, fake.leaf(2));
  fake.blocks.delete(`${lost}`);
  await fake.backUp();
  expect((await restore()).out).toContain(`the blocks of 1 pin:\n  ${lost} (pin ${lost})\n`);
});
