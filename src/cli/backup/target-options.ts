/** What the commands on a target share: its passphrase, and the words for a snapshot. */

import { join } from 'node:path';
import type { Client } from '#api/client/index.ts';
import { present } from '#base/assert.ts';
import { cacheFolder, homeFolder } from '#base/system/home.ts';
import { idInAccessKey } from '#base/wire/trust/s3-key.ts';
import { plural } from '#base/words.ts';
import { isName } from '#content/ipld/name-reference.ts';
import { pathInside } from '#content/ipld/tar-folder.ts';
import {
  openRepository,
  type Repository,
  trimPassphraseIfNeeded,
} from '#files/backup/repository.ts';
import { isComplete, type Manifest, pinsLacking, type Snapshot } from '#files/backup/snapshots.ts';
import type { Target } from '#files/backup/targets/api.ts';
import { openTarget } from '#files/backup/targets/open-target.ts';
import { type Workspace, withWorkspace } from '#files/backup/workspace.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { passphraseOf, withSpellings } from '../passphrase.ts';
import { firstOf } from '../table.ts';
import { keyListText, pinsetLackText } from './file-backup.ts';
import type { BackupOptions } from './options.ts';

const shownMax = 10;

export interface Opened {
  readonly target: Target;
  readonly passphrase: Uint8Array;
  readonly workspace: Workspace;
}

export interface Unlocked extends Opened {
  readonly repository: Repository;
}

/** For `--to` or `--from`. */
export async function withTarget<T>(
  options: BackupOptions,
  io: Io,
  work: (opened: Opened) => Promise<T>,
): Promise<T> {
  const place = present(options.to ?? options.from, 'the option --to or --from');
  const target = await openTarget(place, io.env, options.limitRate);
  try {
    const given = await passphraseOf(options, io, { isNew: options.to !== undefined });
    if (given === undefined)
      throw new ExitError(
        'usage',
        'a target is encrypted, so it needs --key-file FILE or --ask-passphrase. For a new key: ' +
          '(umask 077; head -c 32 /dev/urandom | base64 > backup.key)',
      );
    if (given.length === 0) throw new ExitError('usage', 'the passphrase or key file is empty');
    const hasCache = io.env.XDG_CACHE_HOME || homeFolder(io.env) !== null;
    const cache = hasCache ? join(cacheFolder(io.env, ''), 'backups') : null;
    const attempt = async (spelling: Uint8Array): Promise<T> => {
      const passphrase = await trimPassphraseIfNeeded(target, spelling);
      return withWorkspace(cache, (workspace) => work({ target, passphrase, workspace }));
    };
    const opens = (spelling: Uint8Array): Promise<boolean> =>
      openRepository(target, spelling).then(Boolean, () => false);
    return await withSpellings(given, attempt, opens);
  } finally {
    await target.close();
  }
}

export const withRepository = <T>(
  options: BackupOptions,
  io: Io,
  work: (unlocked: Unlocked) => Promise<T>,
): Promise<T> =>
  withTarget(options, io, async (opened) =>
    work({ ...opened, repository: await openRepository(opened.target, opened.passphrase) }),
  );

export const isBucket = ({ shown }: Target): boolean => shown.startsWith('s3://');

/** Users of the cluster's S3 port have its key in the variables that a target reads. */
export async function refuseOwnBucket(client: Client, target: Target, { env }: Io): Promise<void> {
  const id = isBucket(target) ? idInAccessKey(env.AWS_ACCESS_KEY_ID?.trim() ?? '') : null;
  if (id === null) return;
  const { tokens } = await client.listApiTokens();
  if (!tokens.some((token) => token.id === id)) return;
  throw new ExitError(
    'usage',
    `AWS_ACCESS_KEY_ID is a key of this cluster, so ${target.shown} would be lost with it; ` +
      'set AWS_ENDPOINT_URL and the key for another server',
  );
}

/** The folders and the file of a path in a name or pin. */
export const namesIn = (path: string): string[] =>
  pathInside(path.replace(/^\/+/, ''), 'path')?.split('/') ?? [];

/** The names of `backup --only`, or null. */
export function onlyNamesOf({ only }: BackupOptions): string[] | null {
  if (only === undefined) return null;
  const names = only.map((text) => {
    const name = text.replace(/^@/, '');
    if (isName(name)) return name;
    throw new ExitError('usage', `--only: got '${text}'. A backup takes a whole name, as @NAME`);
  });
  return [...new Set(names)];
}

/** Why a snapshot is incomplete, or null. */
export function lackOf(manifest: Manifest): string | null {
  const { linearizable, pinsetLack } = manifest;
  const pinsMissing = pinsLacking(manifest);
  const keys = keyListText(manifest.keysLeftOut, manifest.s3KeysLeftOut);
  const lacks = [
    pinsMissing.length > 0 &&
      `no member had all blocks of ${plural(pinsMissing.length, 'pin')} ` +
        `(${firstOf(pinsMissing, shownMax)})`,
    keys && `the agent could not give ${keys}`,
    !linearizable && 'no leader could be asked, so it may lack what was written last',
    pinsetLack !== undefined && pinsetLackText(pinsetLack),
  ];
  return lacks.filter(Boolean).join('; ') || null;
}

/** null if the first of these snapshots is complete. */
export function incompleteText(snapshots: readonly Snapshot[]): string | null {
  const lack = snapshots[0] && lackOf(snapshots[0].manifest);
  if (!lack) return null;
  const last = snapshots.find(({ manifest }) => isComplete(manifest))?.manifest;
  const other = last
    ? `To take the last complete one, of ${last.createdAt}, give --snapshot ${last.id}`
    : 'No earlier one is complete';
  return `the newest snapshot is incomplete: ${lack}. ${other}`;
}

export const snapshotText = ({ manifest }: Snapshot): string =>
  `snapshot ${manifest.id} of ${manifest.createdAt}`;
