/**
 * A token bucket for the bytes that repairs may copy. A repair starts while any budget is left and
 * may overdraw it, so a pin larger than the burst is repaired too. The debt then delays later
 * repairs.
 */
import type { Ms } from '#base/brand.ts';

export interface RepairBudget {
  /** Bytes that may be started now; 0 while in debt. */
  available(nowMs: Ms): number;
  spend(bytes: number, nowMs: Ms): void;
}

export function createRepairBudget(options: {
  readonly bytesPerSecond: number;
  readonly burstSeconds: number;
}): RepairBudget {
  // The rate is a cluster-wide setting, so it may change.
  const burst = (): number => options.bytesPerSecond * options.burstSeconds;
  let left = burst();
  let filledMs: Ms | null = null;
  const fill = (nowMs: Ms): void => {
    const passedMs = filledMs === null ? 0 : Math.max(0, nowMs - filledMs);
    left = Math.min(burst(), left + (passedMs / 1000) * options.bytesPerSecond);
    filledMs = Math.max(nowMs, filledMs ?? nowMs);
  };
  return {
    available: (nowMs) => {
      fill(nowMs);
      return Math.max(0, left);
    },
    spend: (bytes, nowMs) => {
      fill(nowMs);
      left -= bytes;
    },
  };
}
