/**
 * Measures the lag of the main thread's event loop. A timer that fires every few milliseconds costs
 * more than all the work of an idle agent. So the loop is sampled often only while it is busy, and
 * a few times a second otherwise.
 */
import { performance } from 'node:perf_hooks';
import type { Ms } from '#base/brand.ts';
import { atNext } from '#base/system/ticks.ts';

const busyPeriodMs: Ms = 40;
const idlePeriodMs: Ms = 250;
/** Above this event-loop utilization, the short period is used. */
const busyShare = 0.25;
/** Samples kept between two reads, more than a second's worth. The oldest are overwritten. */
const recentMax = 256;

export interface LoopLag {
  /** The 99th percentile since the last call, ms. */
  recentP99Ms(): Ms;
  stop(): void;
}

export function createLoopLag(onSample: (lateMs: Ms) => void): LoopLag {
  const recent: Ms[] = [];
  let samples = 0;
  let used = performance.eventLoopUtilization();
  let usedAtMs = performance.now();
  let periodMs = idlePeriodMs;
  let cancel = atNext(periodMs, sample);

  function sample(lateMs: Ms): void {
    // Node's timers round to whole milliseconds, so up to one of them is no lateness.
    const late = Math.max(0, lateMs - 1);
    recent[samples % recentMax] = late;
    samples += 1;
    onSample(late);
    choosePeriod();
    cancel = atNext(periodMs, sample);
  }

  function choosePeriod(): void {
    const nowMs = performance.now();
    if (nowMs - usedAtMs < idlePeriodMs) return;
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, used);
    used = now;
    usedAtMs = nowMs;
    periodMs = utilization > busyShare ? busyPeriodMs : idlePeriodMs;
  }

  return {
    recentP99Ms() {
      const sorted = recent.toSorted((a, b) => a - b);
      recent.length = 0;
      samples = 0;
      return sorted[Math.floor(sorted.length * 0.99)] ?? 0;
    },
    stop: () => cancel(),
  };
}
