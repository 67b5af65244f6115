// What the users' locks cost: the leader's CPU time with 100 of them held (--count) beside that at
// rest, and how soon a waiting command gets a lock that is released or whose holder is killed.
// --only hand-overs leaves the CPU time out.
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { lockTtlMsDefault } from '#base/wire/fleet/lock.ts';
import { until } from '#cli/demo/wait.ts';
import { renewalPauseMs, timetableOf } from '#fleet/locks/rules/timetable.ts';
import { contend, runsIn } from '../../test/e2e/locked-jobs.ts';
import { programOf, startCluster } from '../harness/cluster.mjs';
import { cpuSecondsOf } from '../harness/cpu-time.mjs';
import { median, row } from '../harness/figures.mjs';
import { countOf } from '../pins/pins-load.mjs';

export const secondsUsual = 30;
const handOvers = 7;
const { renewMs } = timetableOf(lockTtlMsDefault);

async function percentOf(node, seconds) {
  const before = cpuSecondsOf(node.pid());
  await wait(seconds * 1000);
  return (100 * (cpuSecondsOf(node.pid()) - before)) / seconds;
}

/** The command's schedule, and that of a program which renews by a timer of its own. */
const asCommand = (passedMs) => renewalPauseMs(lockTtlMsDefault, passedMs, Date.now());
const byTimer = (passedMs) => Math.max(0, renewMs - passedMs);

async function hold(node, name, pauseOf, signal) {
  let sentMs = performance.now();
  const { fence } = await node.client().acquireLock({ name });
  while (!signal.aborted) {
    await wait(pauseOf(performance.now() - sentMs));
    sentMs = performance.now();
    await node.client().renewLock({ name, body: { fence } });
  }
  await node.client().releaseLock({ name, fence });
}

/** The grants are spread evenly over the nodes and over one period of renewals. */
async function percentHolding({ nodes }, leader, { count, seconds, pauseOf }) {
  const done = new AbortController();
  const holders = Array.from({ length: count }, async (_, at) => {
    await wait((at / count) * renewMs);
    await hold(nodes[at % nodes.length], `lock-${at}`, pauseOf, done.signal);
  });
  const measured = wait(3 * renewMs)
    .then(() => percentOf(leader, seconds))
    .finally(() => done.abort());
  const [percent] = await Promise.all([measured, ...holders]);
  return percent;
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

async function handOverRows(cluster, leader) {
  const followers = cluster.nodes.filter((node) => node !== leader);
  const gaps = [];
  for (let n = 0; n < handOvers; n++) gaps.push(await gapMs(cluster, followers, `a${n}`, false));
  const killedMs = await gapMs(cluster, followers, 'killed', true);
  return [
    row({ what: 'from the end of a job to the next, p50', unit: 'ms', ours: median(gaps) }),
    row({ what: 'the same, longest', unit: 'ms', ours: Math.max(...gaps) }),
    row({ what: 'after a kill, with 15 s to live', unit: 'ms', ours: killedMs }),
  ];
}

async function loadRows(cluster, leader, { count, seconds }) {
  const holding = (pauseOf) => percentHolding(cluster, leader, { count, seconds, pauseOf });
  const load = (what, ours) => row({ what, unit: '% of a core', ours, digits: 1 });
  return [
    load('the leader at rest', await percentOf(leader, seconds)),
    load(`the leader with ${count} locks`, await holding(asCommand)),
    load('the same, with evenly spread renewals', await holding(byTimer)),
  ];
}

export async function run({ count: given, seconds, only, say }) {
  if (only !== undefined && only !== 'hand-overs') throw new Error('--only takes hand-overs');
  const count = countOf(given, 100);
  const { cluster, node: leader, end } = await startCluster(say);
  try {
    const rows = await handOverRows(cluster, leader);
    if (only === undefined) rows.push(...(await loadRows(cluster, leader, { count, seconds })));
    return { rows, count, profileText: '' };
  } finally {
    await end();
  }
}
