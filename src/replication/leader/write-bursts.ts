/**
 * Notices a burst of writes by the growth of the nodes' usage. Moves would halve its speed, and
 * would go by fills that are about to change. A burst delays them only for a limited time.
 */
import type { Ms } from '#base/brand.ts';

/** Of all copies together. */
const bytesPerMsMin = 10_000;
const calmMs: Ms = 60_000;
const delayMsMax: Ms = 600_000;

/** Takes each measurement of the stored bytes, and returns whether moves should wait. */
export type BurstWatch = (bytes: number, nowMs: Ms) => boolean;

export function createBurstWatch(): BurstWatch {
  let last: { readonly bytes: number; readonly atMs: Ms } | null = null;
  let begunMs = -Infinity;
  let endMs = -Infinity;
  return (bytes, nowMs) => {
    if (last !== null && bytes - last.bytes > bytesPerMsMin * (nowMs - last.atMs)) {
      if (nowMs >= endMs) begunMs = nowMs;
      endMs = nowMs + calmMs;
    }
    last = { bytes, atMs: nowMs };
    return nowMs < Math.min(endMs, begunMs + delayMsMax);
  };
}
