/**
 * Lets a long loop share its thread. Small blocks are read without waiting, so a loop that only
 * awaits them would never return to the event loop, and never notice that it was cancelled.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';

const sliceMs: Ms = 5;

/** Await it in every iteration. It rejects with the signal's reason once that is aborted. */
export type Pace = () => Promise<void>;

export function createPace(signal?: AbortSignal): Pace {
  let yieldedMs = performance.now();
  return async () => {
    if (performance.now() - yieldedMs > sliceMs) {
      await nextTurn();
      yieldedMs = performance.now();
    }
    signal?.throwIfAborted();
  };
}
