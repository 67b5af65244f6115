/**
 * A FIFO concurrency limit. Content I/O uses it to leave threads of libuv's shared pool free for
 * the fsync of the consensus log.
 */
export interface Semaphore {
  /** `signal` cancels a job that is still waiting, not one that has started. */
  run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T>;
}

export function createSemaphore(widthMax: number): Semaphore {
  const waiting: (() => void)[] = [];
  let running = 0;

  /** Resolves when a finished job passes its slot on. */
  function freeSlot(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        signal?.removeEventListener('abort', giveUp);
        resolve();
      };
      const giveUp = (): void => {
        waiting.splice(waiting.indexOf(begin), 1);
        reject(signal?.reason);
      };
      signal?.addEventListener('abort', giveUp, { once: true });
      waiting.push(begin);
    });
  }

  async function run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    if (running < widthMax) running += 1;
    else await freeSlot(signal);
    try {
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) running -= 1;
      else next();
    }
  }

  return { run };
}
