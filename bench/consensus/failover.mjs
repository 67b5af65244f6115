// Losing the leader, as a caller sees it: from the signal to the first write that was sent after it
// and acknowledged, through the port of a node that stays. Three voters each, alternating. Ten rounds
// tell the medians; those after them only kill our own leader, which shows how bad the rare ones are.
// `--only kill` runs just kill -9, beside etcd at its defaults. `--only demo` compares the first
// failover of `demo --script failover` with that of a warm cluster.
import { execFile } from 'node:child_process';
import { setTimeout as wait } from 'node:timers/promises';
import { promisify } from 'node:util';
import { until } from '#cli/demo/wait.ts';
import { programOf } from '../harness/cluster.mjs';
import { median, quantile, rounded, row } from '../harness/figures.mjs';
import { compared, peers, startSystems, systems, tuning } from './systems.mjs';

export { peers };

// A voter that was restarted grants nobody for the length of its longest promise, and a link
// younger than a second is not redialled at once: the figure is for a cluster that has settled.
const settledMs = 3000;
const warmWrites = 20;
/** Longer than any lease or election timeout here. */
const stoppedMs = 6000;
const comparedRoundsMax = 10;
const own = systems[0].name;

async function round(system, kind, run) {
  const old = await system.leader();
  await wait(settledMs);
  const writer = system.writer(old, run);
  writer.start(2);
  await until('writes flow', 30_000, async () => writer.acknowledged() > warmWrites || null, 5);
  const atMs = performance.now();
  system.signal(old, kind);
  const ackMs = await writer.firstAckFromNow();
  // Only now, because polling would slow down the nodes that are timed, and only ours are polled.
  const actedMs = (await system.othersActMs?.(old)) ?? null;
  await writer.stop();
  if (kind === 'SIGSTOP') {
    await wait(stoppedMs);
    system.signal(old, 'SIGCONT');
  } else await system.restart(old);
  return { failoverMs: ackMs - atMs, actingMs: actedMs === null ? null : actedMs - atMs };
}

/** From nothing to the first acknowledged write, one system at a time. */
async function coldStarts(rounds, say) {
  const found = new Map(systems.map(({ name }) => [name, []]));
  for (let i = 1; i <= Math.min(rounds, comparedRoundsMax); i++)
    for (const { name, start } of systems) {
      const { coldMs, end } = await start(say);
      await end();
      found.get(name).push(coldMs);
      say(`round ${i}, cold start of ${name}: ${rounded(coldMs)} ms`);
    }
  return found;
}

async function failovers({ rounds, say, kinds = ['SIGKILL', 'SIGSTOP'], chosen = systems }) {
  const found = new Map();
  const started = await startSystems(say, chosen);
  try {
    for (let i = 1; i <= rounds; i++)
      for (const kind of i > comparedRoundsMax ? ['SIGKILL'] : kinds)
        for (const system of i > comparedRoundsMax ? started.slice(0, 1) : started) {
          const done = await round(system, kind, `${kind}-${i}`);
          const key = `${system.name} ${kind}`;
          found.set(key, [...(found.get(key) ?? []), done]);
          say(`round ${i}, ${key}: ${rounded(done.failoverMs)} ms`);
        }
  } finally {
    for (const { end } of started) await end();
  }
  return found;
}

function rowsOf(cold, lost) {
  const times = (name, kind, field) => lost.get(`${name} ${kind}`).map((each) => each[field]);
  const rows = ['SIGKILL', 'SIGSTOP'].flatMap((kind) => {
    const what = kind === 'SIGKILL' ? 'kill -9' : kind;
    const first = (name) => times(name, kind, 'failoverMs').slice(0, comparedRoundsMax);
    return [
      ...compared(`failover after ${what}`, (name) => median(times(name, kind, 'failoverMs'))),
      ...compared(`failover after ${what}, worst of the first rounds`, (name) =>
        quantile(first(name), 1),
      ),
      row({
        what: `the new leader acts after ${what}`,
        unit: 'ms',
        ours: median(times(own, kind, 'actingMs')),
      }),
    ];
  });
  const killed = times(own, 'SIGKILL', 'failoverMs');
  for (const [part, label] of [
    [0.99, 'p99'],
    [1, 'worst'],
  ]) {
    const what = `failover after kill -9, ${label} of ${killed.length}`;
    rows.push(row({ what, unit: 'ms', ours: quantile(killed, part) }));
  }
  return [...rows, ...compared('cold start of three voters', (name) => median(cold.get(name)))];
}

async function killsOnly(rounds, say) {
  const chosen = systems.slice(0, 2);
  const lost = await failovers({ rounds, say, kinds: ['SIGKILL'], chosen });
  const [ours, peer] = [...lost.values()].map((each) => median(each.map((one) => one.failoverMs)));
  const what = 'failover after kill -9';
  return {
    rows: [row({ what, unit: 'ms', ours, peer, peerName: chosen[1].name })],
    rounds,
    profileText: `${rounded(peer / ours)} times as fast as etcd.`,
  };
}

/** Runs the demo as a user does. */
async function firstOfDemoMs() {
  const { BELLWETHER_INDEX_ENABLED: _, ...env } = process.env;
  const words = [programOf(), 'demo', '--script', 'failover'];
  const { stdout } = await promisify(execFile)(process.execPath, words, { env });
  return JSON.parse(stdout).failoverMs;
}

async function demoOnly(rounds, say) {
  const system = await systems[0].start(say);
  const warm = [];
  const demo = [];
  try {
    for (let i = 1; i <= rounds; i++) {
      demo.push(await firstOfDemoMs());
      warm.push((await round(system, 'SIGKILL', `warm-${i}`)).failoverMs);
      say(`round ${i}: demo ${demo.at(-1)} ms, warm cluster ${rounded(warm.at(-1))} ms`);
    }
  } finally {
    await system.end();
  }
  const beside = { unit: 'ms', peer: median(warm), peerName: "a warm cluster's median" };
  const rows = [
    row({ what: "the demo's first failover, median", ours: median(demo), ...beside }),
    row({ what: "the demo's first failover, slowest", ours: Math.max(...demo), ...beside }),
  ];
  return { rows, rounds, profileText: '' };
}

export async function run({ rounds, only, say }) {
  if (only === 'kill') return killsOnly(rounds, say);
  if (only === 'demo') return demoOnly(rounds, say);
  if (only !== undefined) throw new Error(`--only takes kill or demo, not ${only}`);
  const cold = await coldStarts(rounds, say);
  const lost = await failovers({ rounds, say });
  const inOrder = (key, values) =>
    `${key}, ms in order: ${values.map((ms) => rounded(ms)).join(', ')}`;
  const lines = [
    tuning,
    '',
    ...[...lost].map(([key, each]) =>
      inOrder(
        key,
        each.map(({ failoverMs }) => failoverMs),
      ),
    ),
    ...[...cold].map(([name, each]) => inOrder(`${name} cold start`, each)),
  ];
  return { rows: rowsOf(cold, lost), rounds, profileText: lines.join('\n') };
}
