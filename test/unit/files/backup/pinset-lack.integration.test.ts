/** A snapshot that may lack ipfs-cluster's latest pins is not complete. */
import { expect, test } from 'vitest';
import { lackOf } from '#cli/backup/target-options.ts';
import { isComplete } from '#files/backup/snapshots.ts';
import { fakeCluster } from './fake-cluster.ts';

test('a snapshot says why the latest pins of ipfs-cluster may be missing', async () => {
  const fake = await fakeCluster();
  fake.line.pinsetLack = 'the cluster is paused';
  const { manifest } = await fake.backUp();
  expect(isComplete(manifest)).toBe(false);
  expect(lackOf(manifest)).toContain('added through ipfs-cluster (the cluster is paused)');
  expect((await fake.cli('backup', 'ls')).out).toContain('INCOMPLETE');
});
