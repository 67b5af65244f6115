/**
 * Turns on V8's memory saver mode while the process is idle. All its heaps are then compacted and
 * give their spare pages back. Under load the mode would cost throughput, so it ends at once.
 */

import type { Ms } from '../brand.ts';
import { setHeapFlag } from './heap-flags.ts';
import { every } from './ticks.ts';

const checkMs: Ms = 500;
/** An idle agent takes 1 to 5% of a core. */
export const busyShare = 0.12;
const quietChecksMin = 6;

/**
 * Returns a clock of the time that the process has worked. In each interval it advances by the CPU
 * time of all threads, or by the main loop's active time if that is more: a process that waits for
 * a core on a crowded machine gets little CPU time, and is not idle.
 */
export function createWorkClock(): () => Ms {
  let last = { cpuMs: 0, activeMs: 0 };
  let workMs = 0;
  return () => {
    const { user, system } = process.cpuUsage();
    const now = {
      cpuMs: (user + system) / 1000,
      activeMs: performance.eventLoopUtilization().active,
    };
    workMs += Math.max(now.cpuMs - last.cpuMs, now.activeMs - last.activeMs);
    last = now;
    return workMs;
  };
}

export function saveMemoryWhenIdle(workMs = createWorkClock(), setFlags = setHeapFlag): void {
  let lastMs = workMs();
  let quietChecks = 0;
  every(checkMs, () => {
    const wasSaving = quietChecks >= quietChecksMin;
    const nowMs = workMs();
    quietChecks = nowMs - lastMs < busyShare * checkMs ? quietChecks + 1 : 0;
    lastMs = nowMs;
    const isSaving = quietChecks >= quietChecksMin;
    if (isSaving !== wasSaving)
      setFlags(isSaving ? '--memory-saver-mode' : '--no-memory-saver-mode');
  });
}
