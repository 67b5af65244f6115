/** A token bucket. Callers refill it, then subtract what they use from `left`. */
import type { Ms } from './brand.ts';

export interface TokenBucket {
  left: number;
  /** The time of the last refill. */
  countedMs: Ms;
}

/** Adds one token for each `pauseMs` since the last refill, up to `most`. */
export function refill(allowance: TokenBucket, most: number, pauseMs: Ms, nowMs: Ms): void {
  const won = (nowMs - allowance.countedMs) / pauseMs;
  allowance.left = Math.min(most, allowance.left + won);
  allowance.countedMs = nowMs;
}
