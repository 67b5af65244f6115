// Writes as a caller sees them, the same for every system that is compared: what counts is the
// moment of an acknowledgement.
import { setTimeout as wait } from 'node:timers/promises';

const retryMs = 3;
/** One more write starts this often while nothing has been acknowledged, up to so many. */
const probeEveryMs = 4;
export const probesMax = 512;

/** `write`: says write number n and answers whether it was acknowledged; `end`: none follows. */
export function createWriter({ write, end = async () => undefined }) {
  const ackMs = [];
  let next = 1;
  let running = false;
  let lanes = [];

  async function once() {
    const done = await write(next++);
    if (done) ackMs.push(performance.now());
    return done;
  }

  async function lane() {
    while (running) if (!(await once())) await wait(retryMs);
  }

  return {
    /** Writes without pause, `count` at a time. */
    start(count) {
      running = true;
      lanes = Array.from({ length: count }, lane);
    },
    async stop() {
      running = false;
      await Promise.all(lanes);
      await end();
    },
    acknowledged: () => ackMs.length,
    /** When the first of the writes that begin from now on was acknowledged. */
    async firstAckFromNow(msMax = 120_000) {
      const startedMs = performance.now();
      let acked = null;
      let open = 0;
      while (acked === null) {
        if (open < probesMax) {
          open += 1;
          void once().then((done) => {
            open -= 1;
            if (done) acked ??= performance.now();
          });
        }
        await wait(probeEveryMs);
        if (performance.now() - startedMs > msMax)
          throw new Error(`no write was acknowledged for ${msMax} ms`);
      }
      return acked;
    },
    longestGapMs(fromMs, toMs) {
      const points = [fromMs, ...ackMs.filter((ms) => ms >= fromMs && ms <= toMs), toMs];
      // Redis acknowledges more writes in this time than a call takes arguments.
      return points.slice(1).reduce((longest, ms, i) => Math.max(longest, ms - points[i]), 0);
    },
  };
}
