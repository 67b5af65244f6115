/** Mends the damage that keeps kubo from opening its repo, or names the remedy. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { copyDurably } from '#base/system/durable-file.ts';
import { readStored } from '#base/system/stored-file.ts';
import { repositoryDamaged } from '#base/wire/fleet/daemon-repository.ts';
import type { Exit } from '../api.ts';
import { CauseError } from '../cause.ts';
import { madeByAgent } from '../repo-init.ts';
import { copiesIn } from './kubo-config.ts';

/** A power cut leaves a file empty or full of zeros. Any other text may be an operator's edit. */
const isBlank = (path: string): boolean =>
  (readStored(path) ?? '').replaceAll('\0', '').trim() === '';

/** Restores a lost configuration from its newest copy. The start then applies the settings anew. */
export async function mendConfig(folder: string): Promise<void> {
  const path = join(folder, 'config');
  if (!existsSync(folder) || !isBlank(path)) return;
  const copy = copiesIn(folder).findLast((name) => !isBlank(join(folder, name)));
  if (copy === undefined) return;
  if (existsSync(join(folder, madeByAgent))) return copyDurably(join(folder, copy), path);
  const remedy = `In its folder, restore config from your backup or from ${copy}`;
  throw new CauseError('bad-config', `${repositoryDamaged}: config is lost. ${remedy}`);
}

/** The agent does not reset MFS itself, because an operator may keep files there. */
export const damageIn = ({ logTail }: Exit): string | null =>
  /error loading filesroot/i.test(logTail)
    ? `${repositoryDamaged}: the root of MFS is lost. With IPFS_PATH set to its folder, run ` +
      '`ipfs files chroot --confirm`, which empties MFS'
    : null;
