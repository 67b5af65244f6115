/**
 * Records a rotated network key, ipfs-cluster's secret under it, and a peer's launch note:
 * `node test/formats/record-rotated-key.ts test/fixtures/formats/rotated-key-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { createLaunchNotes } from '../../src/fleet/federation/federation.ts';
import { clusterSecretOf, keyRandomBytes, markedKey } from '../../src/wire/key-marks.ts';
import { networkKeyFingerprint } from '../../src/wire/network-key.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const key = markedKey('ab'.repeat(keyRandomBytes), { changesSecret: true, after: 'removed' });
const first = 'cd'.repeat(32);
const secret = clusterSecretOf(first, key);
writeFileSync(join(target, 'key.json'), `${JSON.stringify({ key, first, secret }, null, 1)}\n`);
const note = { trusted: '', addresses: '', secret: networkKeyFingerprint(secret) };
await createLaunchNotes(target).write('ipfs_cluster_service', note);
