// What the users' locks cost: the leader's CPU time with 100 of them held (--count) beside that at
// rest, and how soon a waiting command gets a lock that is released or whose holder is killed.
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { until } from '../../src/cli/demo/wait.ts';
import { timetableOf } from '../../src/locks/rules/timetable.ts';
import { lockTtlMsDefault } from '../../src/wire/lock.ts';
import { contend, runsIn } from '../../test/e2e/locked-jobs.ts';
import { programOf, startCluster } from '../harness/cluster.mjs';
import { cpuSecondsOf } from '../harness/cpu-time.mjs';
import { median, row } from '../harness/figures.mjs';
import { countOf } from '../pins/pins-load.mjs';

export const secondsUsual = 30;
const handOvers = 7;

async function percentOf(node, seconds) {
  const before = cpuSecondsOf(node.pid());
  await wait(seconds * 1000);
  return (100 * (cpuSecondsOf(node.pid()) - before)) / seconds;
}

/** Renews as the command does. The renewals are spread evenly, so that none shares an entry's sync. */
async function hold(node, name, offset, signal) {
  const { renewMs } = timetableOf(lockTtlMsDefault);
  await wait(offset * renewMs);
  const { fence } = await node.client().acquireLock({ name });
  while (!signal.aborted) {
    await wait(renewMs);
    await node.client().renewLock({ name, body: { fence } });
  }
}

/** The time from the last sign of one job to the first of the next, on two followers. */
async function gapMs(cluster, [first, second], name, isKilled) {
  const file = join(cluster.dir, name);
  const start = ({ statusUrl, data }, seconds) =>
    contend(programOf(), [name, '--url', statusUrl, '--data', data], file, seconds);
  const holder = start(first, isKilled ? 600 : 2);
  const { guard } = await until('a job', 60_000, async () => runsIn(file)[0] ?? null);
  const waiter = start(second, 0);
  if (isKilled) {
    holder.child.kill('SIGKILL');
    process.kill(-guard, 'SIGKILL');
  }
  await waiter.ended;
  const [before, after] = runsIn(file);
  return after.fromMs - before.toMs;
}

export async function run({ count: given, seconds, say }) {
  const count = countOf(given, 100);
  const { cluster, node: leader, end } = await startCluster(say);
  try {
    const followers = cluster.nodes.filter((node) => node !== leader);
    const gaps = [];
    for (let n = 0; n < handOvers; n++) gaps.push(await gapMs(cluster, followers, `a${n}`, false));
    const killedMs = await gapMs(cluster, followers, 'killed', true);
    const resting = await percentOf(leader, seconds);
    const done = new AbortController();
    const holders = Array.from({ length: count }, (_, at) =>
      hold(cluster.nodes[at % cluster.nodes.length], `lock-${at}`, at / count, done.signal),
    );
    await wait(seconds * 1000);
    const holding = await percentOf(leader, seconds);
    done.abort();
    await Promise.all(holders);
    const rows = [
      row({ what: 'the leader at rest', unit: '% of a core', ours: resting, digits: 1 }),
      row({
        what: `the leader with ${count} locks`,
        unit: '% of a core',
        ours: holding,
        digits: 1,
      }),
      row({ what: 'from the end of a job to the next, p50', unit: 'ms', ours: median(gaps) }),
      row({ what: 'the same, longest', unit: 'ms', ours: Math.max(...gaps) }),
      row({ what: 'after a kill, with 15 s to live', unit: 'ms', ours: killedMs }),
    ];
    return { rows, count };
  } finally {
    await end();
  }
}
