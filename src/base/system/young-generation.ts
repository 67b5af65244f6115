/**
 * Lets V8's young generation grow under load, but only to about 32 MB. Left alone it reaches 128
 * MB, and its maximum can be set only on Node's command line. Its growth factor can be set at any
 * time. An idle process would grow it too, by and by, so it grows only in a busy second.
 */

import { getHeapSpaceStatistics } from 'node:v8';
import { setHeapFlag } from './heap-flags.ts';
import { busyShare, createWorkClock } from './memory-saver.ts';
import { every } from './ticks.ts';

/** The next doubling of a larger space would pass the limit. */
const growsBelowBytes = 24 * 1024 * 1024;
const checkMs = 1000;

const youngBytes = (): number =>
  getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')?.space_size ?? 0;

export function limitYoungGeneration({ startsBusy = false } = {}): void {
  // By default the old generation may grow to four times its live size between collections.
  setHeapFlag('--heap-growing-percent=50');
  // After a burst of slow requests, V8 would allocate all later ones in the old generation.
  setHeapFlag('--no-allocation-site-pretenuring');
  let factor = 0;
  const workMs = createWorkClock();
  let lastMs = startsBusy ? -Infinity : workMs();
  const check = (): void => {
    const nowMs = workMs();
    const isBusy = nowMs - lastMs >= busyShare * checkMs;
    lastMs = nowMs;
    const wanted = isBusy && youngBytes() < growsBelowBytes ? 2 : 1;
    if (wanted !== factor) setHeapFlag(`--semi-space-growth-factor=${wanted}`);
    factor = wanted;
  };
  check();
  every(checkMs, check);
}
