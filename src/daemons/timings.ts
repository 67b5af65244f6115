/** Measures how long a daemon takes to answer, without the time that this thread was busy. */
import { performance as real } from 'node:perf_hooks';
import type { Ms } from '#base/brand.ts';
import { medianOf } from '#base/median.ts';

const samplesMax = 9;
const samplesMin = 5;

/**
 * Passes the idle time of the event loop during a successful call to `note`. An overloaded agent
 * reads answers late, and that must not count against the daemon.
 */
export async function timed<T>(call: () => Promise<T>, note: (waitedMs: Ms) => void): Promise<T> {
  const idleBeforeMs = real.nodeTiming.idleTime;
  const result = await call();
  note(real.nodeTiming.idleTime - idleBeforeMs);
  return result;
}

export interface Timings {
  note(ms: Ms): void;
  /** The median of the latest samples; null while there are too few. */
  typicalMs(): Ms | null;
  reset(): void;
}

/** A sample counts for `lastsMs`. */
export function createTimings(lastsMs: Ms, nowMs: () => Ms = () => performance.now()): Timings {
  let samples: { readonly ms: Ms; readonly atMs: Ms }[] = [];
  return {
    note: (ms) => {
      samples = [...samples.slice(1 - samplesMax), { ms, atMs: nowMs() }];
    },
    typicalMs: () => {
      const recent = samples.filter(({ atMs }) => nowMs() - atMs < lastsMs).map(({ ms }) => ms);
      return recent.length < samplesMin ? null : Math.round(medianOf(recent));
    },
    reset: () => {
      samples = [];
    },
  };
}

/** Thins out the times of many calls: `report` gets their median at most once a second. */
export function createSampler(
  report: (ms: Ms) => void,
  nowMs: () => Ms = () => performance.now(),
): (ms: Ms) => void {
  const times: Ms[] = [];
  let dueMs = Number.NEGATIVE_INFINITY;
  return (ms) => {
    times.push(ms);
    if (nowMs() < dueMs) return;
    dueMs = nowMs() + 1000;
    report(medianOf(times.splice(0)));
  };
}
