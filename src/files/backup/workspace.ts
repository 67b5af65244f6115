/**
 * The local files of a command: the cached indexes, and a work folder that goes when it ends. Both
 * show what the cluster holds, so only their owner can read them. A command moves a cache into its
 * work folder while it uses it, and puts it back under a name that has its checksum.
 */

import {
  accessSync,
  constants,
  createReadStream,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
} from 'node:fs';
import { rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { systemCode } from '#base/error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import { isSqliteMisfit } from '#base/system/sqlite.ts';
import { withTempFiles } from '#base/system/temp-files.ts';
import type { Generation } from './layout.ts';
import { idOfTarget, type Repository } from './repository.ts';

export interface Workspace {
  readonly folder: string;
  /** Runs `work` with the path of a generation's cache, deleted first if its checksum is wrong. */
  withCache<T>(
    repository: Repository,
    generation: Generation,
    work: (path: string) => Promise<T>,
  ): Promise<T>;
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (thrown) {
    return systemCode(thrown) !== 'ESRCH';
  }
}

/** null if the user has no place for it, as in a container. The indexes are then read each time. */
function usable(folder: string | null): string | null {
  if (folder === null) return null;
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    accessSync(folder, constants.W_OK);
    return folder;
  } catch (thrown) {
    if (['EACCES', 'EPERM', 'EROFS', 'ENOENT', 'ENOTDIR'].includes(systemCode(thrown))) return null;
    throw thrown;
  }
}

const prefixOf = (repository: Repository): string => `${idOfTarget(repository)}-g`;

async function checksumOf(path: string): Promise<number> {
  let sum = 0;
  for await (const chunk of swept(createReadStream(path, { highWaterMark: 1024 * 1024 })))
    sum = crc32(chunk, sum);
  return sum;
}

export function withWorkspace<T>(
  cacheFolder: string | null,
  work: (workspace: Workspace) => Promise<T>,
): Promise<T> {
  const kept = usable(cacheFolder);
  const folder = mkdtempSync(join(kept ?? tmpdir(), `bellwether-work-${process.pid}-`));
  const caches = kept ?? folder;

  function removeIf(isNeedless: (name: string) => boolean): void {
    for (const name of readdirSync(caches).filter(isNeedless))
      rmSync(join(caches, name), { recursive: true, force: true });
  }

  removeIf((name) => {
    const [, pid] = /^bellwether-work-(\d+)-/.exec(name) ?? [];
    return pid !== undefined && !isRunning(Number(pid));
  });

  const withCache: Workspace['withCache'] = async (repository, generation, use) => {
    const stemOf = ({ number }: Generation): string => `${prefixOf(repository)}${number}.`;
    const stem = stemOf(generation);
    const path = join(folder, `lent-${stem}sqlite`);
    const nameNow = async (): Promise<string> => `${stem}${await checksumOf(path)}.cache`;
    const found = readdirSync(caches).find((name) => name.startsWith(stem));
    // Another command may take it first.
    const checked =
      found &&
      (await rename(join(caches, found), path)
        .then(nameNow)
        .catch(() => null));
    if (checked !== found) rmSync(path, { force: true });
    const others = repository.generations.map(stemOf).filter((one) => one !== stem);
    removeIf(
      (name) =>
        name.startsWith(prefixOf(repository)) && !others.some((one) => name.startsWith(one)),
    );
    try {
      return await use(path);
    } catch (thrown) {
      if (isSqliteMisfit(thrown)) rmSync(path, { force: true });
      throw thrown;
    } finally {
      // If this fails, the next command builds the cache anew.
      await Promise.allSettled([nameNow().then((name) => rename(path, join(caches, name)))]);
    }
  };
  return withTempFiles(folder, () => work({ folder, withCache }));
}
