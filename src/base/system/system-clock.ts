/**
 * The real clock. The monotonic clock stops while a machine is suspended, but wall time and boot
 * time go on. Their gain since the process started is `skippedMs`, and its growth voids a lease.
 * Setting the wall clock back does not hide a suspension, because boot time still shows it.
 */
import { uptime } from 'node:os';
import type { Ms } from '../brand.ts';
import type { Clock } from '../clock.ts';

/** Reading boot time opens a file; this is far inside the 20 ms that lease arithmetic keeps. */
const bootSampleMs = 5;

/** The machine's monotonic clock, the same in all of its processes. */
export const machineMonoMs = (): Ms => Number(process.hrtime.bigint()) / 1e6;

export function createSystemClock(bootSeconds: () => number = uptime): Clock {
  const monoStartMs = performance.now();
  const wallStartMs = Date.now();
  const bootStartMs = bootSeconds() * 1000;
  let bootSkippedMs = 0;
  let bootSampledMs = monoStartMs;
  return {
    now: () => {
      const monoMs = performance.now();
      const elapsedMs = monoMs - monoStartMs;
      const wallSkippedMs = Date.now() - wallStartMs - elapsedMs;
      if (monoMs - bootSampledMs >= bootSampleMs) {
        bootSampledMs = monoMs;
        const seconds = bootSeconds();
        // The uptime's resolution is 10 ms, and a second on some systems; rounding it down can only
        // hide what wall time shows.
        const resolutionMs = Number.isInteger(seconds) ? 1000 : 10;
        const skippedMs = seconds * 1000 - bootStartMs - resolutionMs - elapsedMs;
        // A whole number may be a coincidence, so the largest value seen is kept.
        bootSkippedMs = Math.max(bootSkippedMs, skippedMs);
      }
      return { monoMs, skippedMs: Math.max(0, wallSkippedMs, bootSkippedMs) };
    },
    wallMs: () => Date.now(),
  };
}
