/**
 * Limits the running requests of one visitor. A browser asks for many files at once, so further
 * requests wait before any is refused.
 */
import { ProblemError } from '#base/problem-error.ts';
import { createSemaphore, type Semaphore } from '#base/system/semaphore.ts';
import { visitorOf } from './visitors.ts';

const waitingPerVisitorMax = 512;

const waitingMax = 8192;

/** Calls `start` at the request's turn, which lasts until `ended` is aborted. Throws 429. */
export type TakeTurn = (address: string, ended: AbortSignal, start: () => void) => void;

export function createTurns(runningMax: number): TakeTurn {
  const visitors = new Map<string, { readonly turns: Semaphore; requests: number }>();
  let requests = 0;
  return (address, ended, start) => {
    const key = visitorOf(address);
    const visitor = visitors.get(key) ?? { turns: createSemaphore(runningMax), requests: 0 };
    const waiting = visitor.requests - runningMax;
    if (waiting >= waitingPerVisitorMax || (waiting >= 0 && requests >= waitingMax))
      throw new ProblemError('overloaded', 'too many requests at once', { status: 429 });
    visitors.set(key, visitor);
    visitor.requests += 1;
    requests += 1;
    const run = (): Promise<unknown> =>
      new Promise((resolve) => {
        ended.addEventListener('abort', resolve);
        if (ended.aborted) resolve(null);
        else start();
      });
    void visitor.turns
      .run(run, ended)
      .catch(() => undefined) // the visitor left before its turn
      .finally(() => {
        visitor.requests -= 1;
        requests -= 1;
        if (visitor.requests === 0) visitors.delete(key);
      });
  };
}
