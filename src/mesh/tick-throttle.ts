/**
 * Runs one queued job per event-loop iteration, so that a burst of input does not delay the
 * heartbeats behind it.
 */
export interface TickThrottle {
  /** Resolves when the caller may run. */
  wait(): Promise<void>;
  /** How many wait. */
  readonly waiting: number;
}

export function createTickThrottle(): TickThrottle {
  const waiting: (() => void)[] = [];

  function next(): void {
    waiting.shift()?.();
    if (waiting.length > 0) setImmediate(next);
  }

  return {
    wait: () =>
      new Promise((resolve) => {
        waiting.push(resolve);
        if (waiting.length === 1) setImmediate(next);
      }),
    get waiting() {
      return waiting.length;
    },
  };
}
