/**
 * The local files of a command: the cached indexes, and a work folder that goes when it ends. Both
 * show what the cluster holds, so only their owner can read them.
 */
import { hash } from 'node:crypto';
import { accessSync, constants, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemCode } from '../base/error.ts';
import { withTempFiles } from '../system/temp-files.ts';
import type { Generation } from './layout.ts';
import type { Repository } from './repository.ts';

export interface Workspace {
  readonly folder: string;
  /** The file for the indexes of a generation. */
  cacheOf(repository: Repository, generation: Generation): string;
  /** Deletes the caches of this target's other generations. */
  dropOtherCaches(repository: Repository, generation: Generation): void;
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

const prefixOf = ({ recipient }: Repository): string =>
  `${hash('sha256', recipient).slice(0, 32)}-g`;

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
  return withTempFiles(folder, () =>
    work({
      folder,
      cacheOf: (repository, { number }) => join(caches, `${prefixOf(repository)}${number}.sqlite`),
      dropOtherCaches: (repository, { number }) => {
        const prefix = prefixOf(repository);
        removeIf((name) => name.startsWith(prefix) && !name.startsWith(`${prefix}${number}.`));
      },
    }),
  );
}
