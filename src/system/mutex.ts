/**
 * Work that is done one after the other: each piece begins with what the one before left. Whoever
 * asked hears of a failure; the next piece begins all the same.
 */
type Mutex = <T>(work: () => Promise<T>) => Promise<T>;

export function createMutex(): Mutex {
  let last: Promise<unknown> = Promise.resolve();
  return (work) => {
    const done = last.then(work);
    last = done.catch(() => undefined);
    return done;
  };
}
