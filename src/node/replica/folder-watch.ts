/**
 * Checks every second that the log is still at the path where it was opened. If the folder is
 * removed or replaced under a running agent, its open files still accept writes and syncs, but
 * their contents are lost when the process exits.
 */
import type { Ms } from '../../base/brand.ts';
import type { StorageQueues } from './storage-queues.ts';

const checkMs: Ms = 1000;

export interface FolderWatch {
  start(): void;
  stop(): Promise<void>;
}

export function createFolderWatch(deps: {
  readonly storage: Pick<StorageQueues, 'checkFolder'>;
  readonly onFailure: (text: string, error: unknown) => void;
}): FolderWatch {
  let timer: NodeJS.Timeout | null = null;
  let checking: Promise<void> | null = null;
  const check = (): void => {
    checking ??= deps.storage
      .checkFolder()
      .catch((error: unknown) => deps.onFailure('the log folder could not be checked', error))
      .finally(() => {
        checking = null;
      });
  };
  return {
    start: () => {
      timer = setInterval(check, checkMs);
    },
    stop: async () => {
      if (timer !== null) clearInterval(timer);
      await checking;
    },
  };
}
