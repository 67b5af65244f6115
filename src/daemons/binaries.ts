/**
 * Locates daemon binaries. The configured path comes first, then the folder that
 * scripts/install-daemons fills, then PATH. BELLWETHER_DAEMONS_DIR replaces that folder, and
 * BELLWETHER_DAEMONS selects another install cache.
 */
import { accessSync, constants, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { systemCode } from '../base/error.ts';
import { CauseError } from './cause.ts';

type Env = Readonly<Record<string, string | undefined>>;

/** Implemented by an adapter whose programs can't share a folder. */
export interface BinaryChoice {
  /** Names of the programs that the folder belongs to; null if it holds no node. */
  binariesFor?(folder: string): readonly string[] | null;
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch (thrown) {
    if (['ENOENT', 'EACCES', 'ENOTDIR', 'ELOOP'].includes(systemCode(thrown))) return false;
    throw thrown;
  }
}

export function binaryFolders(env: Env): string[] {
  const cache = env.XDG_CACHE_HOME || join(homedir(), '.cache');
  const root = env.BELLWETHER_DAEMONS || join(cache, 'bellwether/daemons');
  const installed = join(root, 'current');
  const own = env.BELLWETHER_DAEMONS_DIR ? [env.BELLWETHER_DAEMONS_DIR] : [installed];
  return [...own, ...(env.PATH ?? '').split(delimiter).filter((folder) => folder !== '')];
}

/** A program of the system; null: not on PATH. */
export function findOnPath(name: string, env: Env): string | null {
  const folders = (env.PATH ?? '').split(delimiter).filter((folder) => folder !== '');
  return folders.map((folder) => join(folder, name)).find(isProgram) ?? null;
}

/** Returns the full path of the first binary found. Throws `binary-missing` otherwise. */
export function findBinary(names: readonly string[], named: string | undefined, env: Env): string {
  if (named !== undefined) {
    if (isProgram(named)) return named;
    throw new CauseError('binary-missing', `${named} is not an executable file`);
  }
  for (const folder of binaryFolders(env))
    for (const name of names) if (isProgram(join(folder, name))) return join(folder, name);
  throw new CauseError(
    'binary-missing',
    `no ${names.join(' or ')} in the install folder or on PATH; run scripts/install-daemons`,
  );
}
