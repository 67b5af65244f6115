/**
 * Lets V8's young generation grow under load, but only to about 32 MB. Left alone it reaches 128
 * MB, and its maximum can be set only on Node's command line. Its growth factor can be set at any
 * time.
 */
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/** The next doubling of a larger space would pass the limit. */
const growsBelowBytes = 24 * 1024 * 1024;
const checkMs = 1000;

export function limitYoungGeneration(): void {
  // By default the old generation may grow to four times its live size between collections.
  setFlagsFromString('--heap-growing-percent=50');
  let factor = 0;
  const check = (): void => {
    const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
    const wanted = (young?.space_size ?? 0) < growsBelowBytes ? 2 : 1;
    if (wanted !== factor) setFlagsFromString(`--semi-space-growth-factor=${wanted}`);
    factor = wanted;
  };
  check();
  setInterval(check, checkMs).unref();
}
