/**
 * Collects the garbage of a worker thread once it rests. Under load its heap may grow, and V8 would
 * keep those pages afterwards. A collection blocks the thread for about 20 ms, so this is not for
 * the main thread.
 */
import { getHeapStatistics } from 'node:v8';
import type { Ms } from '../brand.ts';
import { collectHeap } from './garbage-collector.ts';
import { every } from './ticks.ts';

const checkMs: Ms = 1000;
const busyShare = 0.05;
/** A collection at rest also drops compiled code, which the next burst would compile again. */
const quietChecksMin = 20;
/** The heap may grow by a quarter between collections, and always by this much. */
const growthBytesMin = { resting: 5 * 1024 * 1024, busy: 40 * 1024 * 1024 };

/** Not wall time: on a busy machine, the wait for a core would count as work. */
function cpuMsOfThread(): Ms {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

const heapBytes = (): number => getHeapStatistics().total_physical_size;

export function limitOldGeneration(): void {
  let leastBytes = heapBytes();
  let lastCpuMs = cpuMsOfThread();
  let quietChecks = 0;
  let wasBusy = false;
  every(checkMs, () => {
    const cpuMs = cpuMsOfThread();
    const isBusy = cpuMs - lastCpuMs > busyShare * checkMs;
    lastCpuMs = cpuMs;
    quietChecks = isBusy ? 0 : quietChecks + 1;
    wasBusy ||= isBusy;
    const isResting = quietChecks >= quietChecksMin;
    const bytes = heapBytes();
    leastBytes = Math.min(leastBytes, bytes);
    const allowedBytes = Math.max(growthBytesMin[isResting ? 'resting' : 'busy'], leastBytes / 4);
    if (bytes - leastBytes < allowedBytes && !(isResting && wasBusy)) return;
    collectHeap('major');
    wasBusy = !isResting;
    leastBytes = heapBytes();
    lastCpuMs = cpuMsOfThread();
  });
}
