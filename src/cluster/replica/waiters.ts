/**
 * Maps refs to the callers that wait for an answer from the consensus core. Every ref is answered
 * once. The map is bounded: beyond its limit, new work is refused with `overloaded`.
 */
import { AgentError } from '#base/error.ts';

interface Waiter<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (error: AgentError) => void;
}

export interface Waiters<T> {
  /** Allocates a ref, passes it to `start`, and returns the promise of its answer. */
  open(start: (ref: number) => void): Promise<T>;
  settle(ref: number, value: T): void;
  /** This method and the next end all waiters, so that none is left when the agent stops. */
  settleAll(value: T): void;
  rejectAll(error: AgentError): void;
}

export function createWaiters<T>(what: string, waitersMax: number): Waiters<T> {
  const waiting = new Map<number, Waiter<T>>();
  let lastRef = 0;
  const takeAll = (): readonly Waiter<T>[] => {
    const all = [...waiting.values()];
    waiting.clear();
    return all;
  };
  return {
    open: (start) => {
      if (waiting.size >= waitersMax)
        return Promise.reject(
          new AgentError('overloaded', `${waitersMax} ${what} are waiting already; try later`),
        );
      lastRef += 1;
      const ref = lastRef;
      return new Promise<T>((resolve, reject) => {
        waiting.set(ref, { resolve, reject });
        start(ref);
      });
    },
    settle: (ref, value) => {
      const waiter = waiting.get(ref);
      waiting.delete(ref);
      waiter?.resolve(value);
    },
    settleAll: (value) => {
      for (const waiter of takeAll()) waiter.resolve(value);
    },
    rejectAll: (error) => {
      for (const waiter of takeAll()) waiter.reject(error);
    },
  };
}
