/**
 * Turns on V8's memory saver mode while the process is idle. All its heaps are then compacted and
 * give their spare pages back. Under load the mode would cost throughput, so it ends at once.
 */

import type { Ms } from '../base/brand.ts';
import { setHeapFlag } from './heap-flags.ts';

const checkMs: Ms = 500;
/** An idle agent takes 1 to 5% of a core. */
export const busyShare = 0.25;
const quietChecksMin = 6;

export function cpuMsOfProcess(): Ms {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export function saveMemoryWhenIdle(cpuMs = cpuMsOfProcess, setFlags = setHeapFlag): void {
  let lastMs = cpuMs();
  let quietChecks = 0;
  setInterval(() => {
    const wasSaving = quietChecks >= quietChecksMin;
    const nowMs = cpuMs();
    quietChecks = nowMs - lastMs < busyShare * checkMs ? quietChecks + 1 : 0;
    lastMs = nowMs;
    const isSaving = quietChecks >= quietChecksMin;
    if (isSaving !== wasSaving)
      setFlags(isSaving ? '--memory-saver-mode' : '--no-memory-saver-mode');
  }, checkMs).unref();
}
