/** A token bucket. Callers refill it, then subtract what they use from `tokens`. */
import type { Ms } from './brand.ts';

export interface TokenBucket {
  tokens: number;
  /** The time of the last refill. */
  countedMs: Ms;
}

interface Rate {
  readonly capacity: number;
  /** The time in which one token is earned. */
  readonly intervalMs: Ms;
}

export function refill(bucket: TokenBucket, { capacity, intervalMs }: Rate, nowMs: Ms): void {
  const earned = (nowMs - bucket.countedMs) / intervalMs;
  bucket.tokens = Math.min(capacity, bucket.tokens + earned);
  bucket.countedMs = nowMs;
}
