/** Finds IPNS keys and the seed of the S3 keys among those that the snapshots have sealed. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { extractBackup } from '#cluster/log/backup-file.ts';
import {
  entryFor,
  type NeededSecret,
  openKeys,
  type Secrets,
} from '#fleet/operations/recovery/name-keys.ts';
import type { History } from './history.ts';
import { nullIfLost, type Repository } from './repository.ts';
import { fetchCatalog } from './snapshot-files.ts';
import type { Manifest, Snapshot } from './snapshots.ts';

interface Opening {
  /** For a catalog, while it is read. */
  readonly folder: string;
  readonly passphrase: Uint8Array;
}

async function secretsOf(
  repository: Repository,
  snapshot: Snapshot,
  { folder, passphrase }: Opening,
): Promise<Secrets> {
  const file = join(folder, 'keys.backup');
  await fetchCatalog(repository, snapshot, file);
  const { keys, catalogPath } = await extractBackup(file, folder);
  await Promise.all([rm(file), rm(catalogPath)]);
  return keys === null ? new Map() : openKeys(keys, passphrase);
}

const leavesOut = ({ keysLeftOut, s3KeysLeftOut }: Manifest, { name }: NeededSecret): boolean =>
  name === null ? s3KeysLeftOut : keysLeftOut.includes(name);

/** Takes each secret that `own` needs from that snapshot, or else from the newest that has it. */
export async function findSecrets(
  history: History,
  own: Snapshot,
  needed: readonly NeededSecret[],
  opening: Opening,
): Promise<Secrets> {
  const { repository } = history;
  const snapshots: readonly Snapshot[] = history.snapshots;
  const found = new Map<string, Uint8Array>();
  const left = new Set(needed);

  async function search(snapshot: Snapshot): Promise<void> {
    const { manifest } = snapshot;
    const expected = [...left].filter((one) => !leavesOut(manifest, one));
    if (expected.length === 0) return;
    const secrets = await secretsOf(repository, snapshot, opening).catch(nullIfLost);
    if (secrets === null) return;
    for (const one of expected) {
      const entry = entryFor(secrets, one);
      if (entry !== null) found.set(...entry);
      // If an older snapshot did not need the secret, it was made later.
      if (
        entry !== null ||
        (snapshots.indexOf(snapshot) > snapshots.indexOf(own) && manifest.only === null)
      )
        left.delete(one);
    }
  }

  await search(own);
  for (const snapshot of snapshots) {
    if (left.size === 0) break;
    if (snapshot.manifest.id !== own.manifest.id) await search(snapshot);
  }
  return found;
}
