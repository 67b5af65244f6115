/**
 * Locates daemon binaries. The configured path comes first, then the folder that
 * scripts/install-daemons fills, then PATH. BELLWETHER_DAEMONS_DIR replaces that folder, and
 * BELLWETHER_DAEMONS selects another install cache.
 */
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { systemCode } from '#base/error.ts';
import { homeFolder } from '#base/system/home.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import { CauseError } from './cause.ts';

type Env = Readonly<Record<string, string | undefined>>;

/** The names of each daemon's program, best first. */
export const programs: Readonly<Record<DaemonType, readonly string[]>> = {
  ipfs: ['ipfs'],
  ipfs_cluster_service: ['ipfs-cluster-service'],
  ipfs_cluster_follow: ['ipfs-cluster-follow'],
  lotus: ['lotus', 'forest'],
};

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

/** A file that is shipped beside the bundle or the sources; null if this installation lacks it. */
export function shippedFile(name: string): string | null {
  const root = import.meta.url.endsWith('.ts') ? '../../' : '../';
  const path = fileURLToPath(new URL(root + name, import.meta.url));
  return existsSync(path) ? path : null;
}

/** How to get a daemon's program, from any folder. The container image has no installer. */
export function installAdvice(...flags: readonly string[]): string {
  const script = shippedFile('scripts/install-daemons');
  if (script === null) return 'install a current release on PATH';
  const quoted = /^[\w@+./-]+$/.test(script) ? script : `'${script.replaceAll("'", "'\\''")}'`;
  return ['run', quoted, ...flags].join(' ');
}

/** The installer's Forest is a build for tests. */
export const filecoinAdvice = 'install a current official release of Lotus or Forest on PATH';

function installFolder(env: Env): string {
  if (env.BELLWETHER_DAEMONS_DIR) return env.BELLWETHER_DAEMONS_DIR;
  if (env.BELLWETHER_DAEMONS) return join(env.BELLWETHER_DAEMONS, 'current');
  const cache = env.XDG_CACHE_HOME || join(homeFolder(env) ?? '/', '.cache');
  return join(cache, 'bellwether/daemons/current');
}

const binaryFolders = (env: Env): string[] => [
  installFolder(env),
  ...(env.PATH ?? '').split(delimiter).filter((folder) => folder !== ''),
];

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
  const advice = names.includes('forest')
    ? filecoinAdvice
    : names.includes('lotus')
      ? 'the folder holds a Lotus repo, so install Lotus'
      : installAdvice();
  throw new CauseError(
    'binary-missing',
    `no ${names.join(' or ')} in the install folder or on PATH; ${advice}`,
  );
}
