// Two clusters that are compared with each other. A virtual machine's speed changes by half within
// seconds, and its first use of a page costs more than a later one, so they start side by side.
import { settledLeader, startCluster } from './cluster.mjs';

/**
 * Runs `work` on both items at once, and gives the results in the items' order. Whichever begins
 * first has a small handicap, so the first item begins in even turns and the second in odd ones.
 */
export function sideBySide(items, turn, work) {
  const results = [];
  for (const i of turn % 2 === 0 ? [0, 1] : [1, 0]) results[i] = work(items[i]);
  return Promise.all(results);
}

/** Gives `use` a settled cluster of each program, with its `leader`, and ends both afterwards. */
export async function withPair({ programs, turn, say }, use) {
  const starts = [];
  try {
    const pair = await sideBySide(programs, turn, async (program) => {
      const start = startCluster(say, { logLevel: 'warn' }, program);
      starts.push(start);
      const started = await start;
      return { ...started, leader: await settledLeader(started) };
    });
    return await use(pair);
  } finally {
    await Promise.allSettled(starts.map(async (start) => (await start).end()));
  }
}
