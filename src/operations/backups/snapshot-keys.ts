/** Opens the IPNS keys that are sealed in a snapshot's catalog. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { extractBackup } from '../../store/backup-file.ts';
import { openKeys, type Secrets } from '../recovery/name-keys.ts';
import type { Repository } from './repository.ts';
import { fetchCatalog, type Snapshot } from './snapshots.ts';

export async function secretsOf(
  repository: Repository,
  snapshot: Snapshot,
  { folder, passphrase }: { readonly folder: string; readonly passphrase: Uint8Array },
): Promise<Secrets> {
  const file = join(folder, 'keys.backup');
  await fetchCatalog(repository, snapshot, file);
  const { keys, catalogPath } = await extractBackup(file, folder);
  await Promise.all([rm(file), rm(catalogPath)]);
  return keys === null ? new Map() : openKeys(keys, passphrase);
}
