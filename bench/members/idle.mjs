// What an agent costs while nothing happens: memory and processor time of five agents as the demo
// starts them, some seconds after the last of them has joined. The leader beats for four others, a
// voter answers and beats back, a learner only listens.
// With `--release COMMIT`, five agents of that commit rest beside them, and their costs are compared.
// With `--only daemons [--count PINS]`, it runs idle-daemons.mjs instead.
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { actingLeader, until, votersKnownTo } from '#cli/demo/wait.ts';
import { programOfCommit } from '../../test/upgrade/releases.ts';
import { startFive } from '../harness/cluster.mjs';
import { cpuSecondsOf, threadSecondsOf } from '../harness/cpu-time.mjs';
import { median, rounded, row } from '../harness/figures.mjs';
import { idleWithDaemons } from './idle-daemons.mjs';

/**
 * Long enough for the reader threads to end. What runs at each heartbeat is compiled over some
 * minutes, so a longer wait (IDLE_SETTLE_MS) shows less processor time.
 */
const settleMsUsual = 60_000;

export const secondsUsual = 30;

/** A figure in kB of one of the files that the kernel keeps about a process, in MB. */
function megabytes(pid, file, field) {
  const text = readFileSync(`/proc/${pid}/${file}`, 'utf8');
  const [, kilobytes] = text.match(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm')) ?? [];
  return Math.round((Number(kilobytes) * 1024) / 1e6);
}

const sampleOf = (pid) => ({
  atMs: performance.now(),
  seconds: cpuSecondsOf(pid),
  threads: threadSecondsOf(pid),
});

function costBetween(pid, from, to) {
  const share = (seconds) => rounded((100_000 * seconds) / (to.atMs - from.atMs), 2);
  const threads = [...to.threads]
    .map(([name, seconds]) => [name, share(seconds - (from.threads.get(name) ?? 0))])
    .filter(([, percent]) => percent > 0);
  return {
    rssMB: megabytes(pid, 'status', 'VmRSS'),
    peakMB: megabytes(pid, 'status', 'VmHWM'),
    pssMB: megabytes(pid, 'smaps_rollup', 'Pss'),
    percent: share(to.seconds - from.seconds),
    startSeconds: rounded(from.seconds, 2),
    threads: Object.fromEntries(threads),
  };
}

async function settled(cluster, settleMs) {
  await wait(settleMs);
  const leader = await until('a leader', 10_000, () => actingLeader(cluster));
  const voters = await votersKnownTo(cluster.node(leader.name));
  return { leader: leader.name, voters: voters ?? [] };
}

async function besideRelease({ release, rounds, seconds, settleMs, say }) {
  const systems = [];
  const cpuSeconds = ({ cluster }) =>
    cluster.nodes.reduce((sum, node) => sum + cpuSecondsOf(node.pid()), 0);
  async function percentOf(system) {
    const shares = [];
    for (let round = 0; round < rounds; round++) {
      const before = cpuSeconds(system);
      await wait(seconds * 1000);
      shares.push((100 * (cpuSeconds(system) - before)) / seconds);
    }
    return median(shares);
  }
  try {
    for (const program of [programOfCommit(release), undefined])
      systems.push(await startFive(say, program));
    await wait(settleMs);
    const [peer, ours] = await Promise.all(systems.map(percentOf));
    const what = 'processor of five resting agents';
    const [peerMB, oursMB] = systems.map(({ cluster }) =>
      median(cluster.nodes.map((node) => megabytes(node.pid(), 'status', 'VmRSS'))),
    );
    const memory = { what: 'memory of the median agent, RSS', ours: oursMB, peer: peerMB };
    return {
      rows: [
        row({ what, unit: '% of a core', ours, peer, peerName: release }),
        row({ ...memory, unit: 'MB', peerName: release }),
      ],
      profileText: '',
    };
  } finally {
    for (const { end } of systems) await end();
  }
}

export async function run({ release, rounds, seconds, say, only, count = 0 }) {
  const settleMs = Number(process.env.IDLE_SETTLE_MS ?? settleMsUsual);
  if (only === 'daemons') return idleWithDaemons({ count: Number(count), seconds, settleMs, say });
  if (release) return besideRelease({ release, rounds, seconds, settleMs, say });
  const { cluster, end } = await startFive(say);
  try {
    const { leader, voters } = await settled(cluster, settleMs);
    say(`${leader} leads; ${seconds} s of idling are measured`);
    const before = cluster.nodes.map((node) => sampleOf(node.pid()));
    await wait(seconds * 1000);
    const agents = cluster.nodes.map((node, i) => {
      const duty =
        node.name === leader ? 'leader' : voters.includes(node.name) ? 'voter' : 'learner';
      return { name: node.name, duty, ...costBetween(node.pid(), before[i], sampleOf(node.pid())) };
    });
    const rows = agents.flatMap(({ name, duty, rssMB, pssMB, percent }) => [
      row({ what: `memory of ${name} (${duty}), RSS`, unit: 'MB', ours: rssMB, digits: 2 }),
      row({ what: `memory of ${name} (${duty}), PSS`, unit: 'MB', ours: pssMB, digits: 2 }),
      row({
        what: `processor of ${name} (${duty})`,
        unit: '% of a core',
        ours: percent,
        digits: 2,
      }),
    ]);
    const lines = agents.map(
      ({ name, startSeconds, peakMB, threads }) =>
        `${name}: ${startSeconds} s of processor up to here, at most ${peakMB} MB; ` +
        `threads: ${JSON.stringify(threads)}`,
    );
    return { rows, agents, seconds, profileText: lines.join('\n') };
  } finally {
    await end();
  }
}
