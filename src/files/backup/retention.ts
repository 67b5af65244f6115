/**
 * The ages of snapshots, for `prune --keep-for`. No clock is trusted: an age adds up the steps
 * from snapshot to snapshot up to the newest. So nothing ages while no backups are made.
 */
import type { Ms } from '#base/brand.ts';

const dayMs: Ms = 86_400_000;
/** With fewer steps, the usual one may itself be a jump. */
const stepsMin = 3;

export interface Ages {
  readonly agesMs: readonly Ms[];
  /** Whether a long step has counted as a usual one, or a step back as none. */
  readonly hasJump: boolean;
}

/** `datesMs` are in the cluster's order, newest first. `nowMs` can only make a snapshot younger. */
export function agesOf(datesMs: readonly Ms[], nowMs: Ms): Ages {
  const steps = datesMs.map((date, at) => (datesMs[at - 1] ?? date) - date);
  const forward = steps.filter((step) => step > 0).sort((a, b) => a - b);
  const median = forward[(forward.length - 1) >> 1] ?? 0;
  const usual = forward.length < stepsMin ? Math.min(median, dayMs) : median;
  const stepMax = 2.5 * Math.max(usual, dayMs);
  let sum = 0;
  const agesMs = steps.map((step, at) => {
    sum += step > stepMax ? usual : Math.max(0, step);
    const byClock = nowMs - (datesMs[at] ?? nowMs);
    return byClock < 0 ? sum : Math.min(sum, byClock);
  });
  return { agesMs, hasJump: steps.some((step) => step < 0 || step > stepMax) };
}

/**
 * An abandoned snapshot ages from the first live one after it, since that is when it was replaced.
 * `datesMs` and `agesMs` are those of the live snapshots, newest first.
 */
export function ageOfAbandoned(dateMs: Ms, datesMs: readonly Ms[], agesMs: readonly Ms[]): Ms {
  const before = datesMs.findIndex((other) => other <= dateMs);
  return agesMs[(before < 0 ? datesMs.length : before) - 1] ?? 0;
}
