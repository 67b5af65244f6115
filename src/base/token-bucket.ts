/**
 * What may be used up at once and comes back with time: one at each pause, up to the most there is.
 * Whoever uses some of it takes that off `left`, after a refill.
 */
import type { Ms } from './brand.ts';

export interface TokenBucket {
  left: number;
  /** Until when `left` holds what came back. */
  countedMs: Ms;
}

/** Adds what came back until `nowMs`: one for each `pauseMs` since the last refill. */
export function refill(allowance: TokenBucket, most: number, pauseMs: Ms, nowMs: Ms): void {
  const won = (nowMs - allowance.countedMs) / pauseMs;
  allowance.left = Math.min(most, allowance.left + won);
  allowance.countedMs = nowMs;
}
