/**
 * Looks every second whether the log is still where it was opened. A folder that is removed or
 * replaced below a running agent takes its open files along: they can be written and synced as
 * before, and everything in them is gone with the process.
 */
import type { Ms } from '../../base/brand.ts';
import type { StorageQueues } from './storage-queues.ts';

const lookMs: Ms = 1000;

export interface FolderWatch {
  start(): void;
  stop(): Promise<void>;
}

export function createFolderWatch(deps: {
  readonly storage: Pick<StorageQueues, 'look'>;
  readonly onFailure: (text: string, error: unknown) => void;
}): FolderWatch {
  let timer: NodeJS.Timeout | null = null;
  let looking: Promise<void> | null = null;
  const look = (): void => {
    looking ??= deps.storage
      .look()
      .catch((error: unknown) => deps.onFailure('the log was not looked at', error))
      .finally(() => {
        looking = null;
      });
  };
  return {
    start: () => {
      timer = setInterval(look, lookMs);
    },
    stop: async () => {
      if (timer !== null) clearInterval(timer);
      await looking;
    },
  };
}
