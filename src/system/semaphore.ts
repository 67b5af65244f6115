/**
 * At most so many pieces of work at once, in the order they came. The disk lanes are the reason:
 * libuv's four threads serve the whole process, and the consensus log's fsync must always find one
 * free, so content uses half of them at most.
 */
export interface Semaphore {
  /** Work that waits is given up when `signal` aborts; once begun, it ends by itself. */
  run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T>;
}

export function createSemaphore(widthMax: number): Semaphore {
  const waiting: (() => void)[] = [];
  let running = 0;

  /** Resolves when work that ends hands its lane on. */
  function turn(signal?: AbortSignal): Promise<void> {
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
    else await turn(signal);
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
