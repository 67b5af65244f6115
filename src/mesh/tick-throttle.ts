/**
 * Lets work through one piece a turn of the event loop. What comes from outside in masses would
 * otherwise be done in one go, while the heartbeats that came behind it wait unread.
 */
export interface TickThrottle {
  /** Resolves when it is this one's turn. */
  turn(): Promise<void>;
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
    turn: () =>
      new Promise((resolve) => {
        waiting.push(resolve);
        if (waiting.length === 1) setImmediate(next);
      }),
    get waiting() {
      return waiting.length;
    },
  };
}
