/** The recording of a rotated network key is read, and gives ipfs-cluster the same secret. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { clusterSecretOf, isMadeAfter } from '#base/wire/trust/key-marks.ts';
import { networkKeyFingerprint } from '#base/wire/trust/network-key.ts';
import { createLaunchNotes } from '#fleet/federation/federation.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats/rotated-key-1');
type Recording = Record<'key' | 'first' | 'secret', string>;
const { key, first, secret } = readJson(join(folder, 'key.json')) as Recording;

test('rotated-key-1 has its marks and its secret', () => {
  expect([isMadeAfter(key, 'removed'), isMadeAfter(key, 'another')]).toEqual([true, false]);
  expect(clusterSecretOf(first, key)).toBe(secret);
  expect(secret).not.toBe(first);
  const note = createLaunchNotes(folder).read('ipfs_cluster_service');
  expect(note?.secret).toBe(networkKeyFingerprint(secret));
});

test('a key of an older release keeps the first secret', () => {
  expect(clusterSecretOf(first, 'ab'.repeat(32))).toBe(first);
});
