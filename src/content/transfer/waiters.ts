/** Lets several callers wait for one lookup or block, each with its own abort signal. */

export type Waiters<T> = Set<Pick<PromiseWithResolvers<T>, 'resolve' | 'reject'>>;

/** Joins the waiters. If the signal aborts first, it leaves them, calls `onLeft` and rejects. */
export function waitAmong<T>(
  waiters: Waiters<T>,
  signal: AbortSignal,
  onLeft: () => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      waiters.delete(waiter);
      onLeft();
      reject(signal.reason);
    };
    const waiter = {
      resolve: (value: T | PromiseLike<T>) => {
        signal.removeEventListener('abort', abort);
        resolve(value);
      },
      reject: (reason: unknown) => {
        signal.removeEventListener('abort', abort);
        reject(reason);
      },
    };
    waiters.add(waiter);
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort);
  });
}
