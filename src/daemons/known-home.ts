/**
 * Remembers what a daemon's folder held when the daemon last ran. A folder whose disk is not
 * mounted looks new. A daemon that started there would have another identity and none of its
 * settings, and what it stored would be hidden once the disk is back.
 */
import { readdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { writeDurably } from '#base/system/durable-file.ts';
import { readStored } from '#base/system/stored-file.ts';
import { knownHomeFile, repositoryLost } from '#base/wire/fleet/daemon-repository.ts';
import type { DaemonAdapter } from './api.ts';
import { CauseError } from './cause.ts';
import { homeDirOf } from './daemon-context.ts';
import type { DaemonOptions } from './options.ts';

interface Home {
  readonly adapter: Pick<DaemonAdapter, 'identityIn'>;
  readonly options: DaemonOptions;
  readonly runFolder: string;
}

const hasFiles = (folder: string): boolean =>
  statSync(folder, { throwIfNoEntry: false }) !== undefined && readdirSync(folder).length > 0;

/** Without an identity, only an operator's folder is tracked, and only by not being empty. */
function identityOf({ adapter, options, runFolder }: Home): string | null {
  const folder = homeDirOf(options, runFolder);
  if (adapter.identityIn !== undefined) return adapter.identityIn(folder);
  return options.folder !== undefined && hasFiles(folder) ? 'used' : null;
}

/** The first line of the file is the identity, and the second the configured folder, if any. */
const knownLines = (runFolder: string): string[] =>
  readStored(join(runFolder, knownHomeFile))?.split('\n') ?? [];

const absolute = (folder: string | undefined): string => (folder ? resolve(folder) : '');

/** Whether the daemon last ran in another folder than its default one. */
export function ranInOtherFolder(runFolder: string): boolean {
  const [, folder] = knownLines(runFolder);
  return Boolean(folder) && absolute(folder) !== homeDirOf({}, runFolder);
}

function knownIdentity({ options, runFolder }: Omit<Home, 'adapter'>): string | null {
  const [identity, folder] = knownLines(runFolder);
  return identity && folder !== undefined && absolute(folder) === absolute(options.folder)
    ? identity
    : null;
}

/** Whether the daemon has run in the folder that these options give it. */
export const hasRun = (runFolder: string, options: DaemonOptions): boolean =>
  knownIdentity({ options, runFolder }) !== null;

/** Call it once the daemon is ready. */
export async function rememberHome(home: Home): Promise<void> {
  const identity = identityOf(home);
  if (identity === null || identity === knownIdentity(home)) return;
  const text = `${identity}\n${absolute(home.options.folder)}\n`;
  await writeDurably(join(home.runFolder, knownHomeFile), text);
}

/** Throws `bad-config` if the folder no longer holds what the daemon last ran on. */
export function checkHome(home: Home): void {
  const known = knownIdentity(home);
  if (known === null) return;
  const identity = identityOf(home);
  if (identity === known) return;
  const other = identity === null ? '' : `, which holds peer ${identity} instead of ${known}`;
  throw new CauseError(
    'bad-config',
    `${repositoryLost} from ${homeDirOf(home.options, home.runFolder)}${other}. Mount its disk. ` +
      `To go on without it, delete ${join(home.runFolder, knownHomeFile)}`,
  );
}
