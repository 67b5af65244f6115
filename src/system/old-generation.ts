/**
 * Keeps the old generation of a worker thread near its live size. Under load V8 lets 20 to 40 MB of
 * garbage pile up in each, and keeps those pages afterwards. A collection blocks the thread for
 * about 20 ms, so this is not for the main thread.
 */
import { getHeapSpaceStatistics } from 'node:v8';
import type { Ms } from '../base/brand.ts';
import { collectGarbage } from './garbage-collector.ts';

const checkMs: Ms = 1000;
/** Garbage may reach a quarter of the live size, and always this much. */
const garbageBytesMin = 5 * 1024 * 1024;

function usedBytes(): number {
  const old = getHeapSpaceStatistics().find((space) => space.space_name === 'old_space');
  return old?.space_used_size ?? 0;
}

export function limitOldGeneration(): void {
  let liveBytes = usedBytes();
  setInterval(() => {
    const used = usedBytes();
    liveBytes = Math.min(liveBytes, used);
    if (used - liveBytes < Math.max(garbageBytesMin, liveBytes / 4)) return;
    collectGarbage('major');
    liveBytes = usedBytes();
  }, checkMs).unref();
}
