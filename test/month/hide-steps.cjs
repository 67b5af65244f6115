/**
 * An agent takes a step of the wall clock for a suspension, and gives up its leases and proofs. It
 * watches the larger of two gains, of wall time and of boot time (src/base/system/system-clock.ts). Here
 * boot time gains ten years right after its first reading, so no later step shows.
 */
const os = require('node:os');

const { uptime } = os;
let gainSeconds = 0;
os.uptime = () => {
  const seconds = uptime() + gainSeconds;
  gainSeconds = 10 * 365 * 86_400;
  return seconds;
};
require('node:module').syncBuiltinESMExports();
