// The CPU time of three voters from their start until one leads, and that of the survivors in their
// first failover, from the leader's kill to the next acknowledged write. This build runs beside a
// release: the last one, or that of --release COMMIT.
// --seconds is the rest before the kill. BELLWETHER_PROGRAM replaces this build.
import { setTimeout as wait } from 'node:timers/promises';
import { programOfCommit, releasedCommits } from '../../test/upgrade/releases.ts';
import { agentWrite, programOf, startCluster } from '../harness/cluster.mjs';
import { startCpuClock } from '../harness/cpu-time.mjs';
import { pairedRow, rounded } from '../harness/figures.mjs';
import { sideBySide, withPair } from '../harness/pairs.mjs';

export const secondsUsual = 8;

/** An even number, so that each program begins equally often. */
const pairsPerRound = 4;

/** The agent holds a write until it has a leader, so the wait costs it no further requests. */
async function write(node, n) {
  const { method, path, headers, body } = agentWrite(node, 'start');
  const response = await fetch(node.statusUrl + path(n), { method, headers, body: body(n) });
  await response.arrayBuffer();
  return response.ok;
}

const survivorsOf = ({ cluster, leader }) => cluster.nodes.filter((node) => node !== leader);

async function failOver(started) {
  const survivors = survivorsOf(started);
  const cpuMs = startCpuClock(survivors.map((node) => node.pid()));
  await started.cluster.kill(started.leader.name);
  while (!(await write(survivors[0], 1))) await wait(10);
  return { startCpuMs: started.electionCpuMs, failoverMs: cpuMs() };
}

/** The time on the clock needs the machine to itself. */
async function startAlone(program, say) {
  const started = await startCluster(say, { logLevel: 'warn' }, program);
  await started.end();
  return started.electionMs;
}

/** The mean of the middle values: a collection of the heap can double the cost of one failover. */
function trimmedMean(values) {
  const middle = values.toSorted((a, b) => a - b).slice(1, -1);
  return middle.reduce((sum, value) => sum + value, 0) / middle.length;
}

/** The figures of both programs. */
async function runRound({ programs, round, seconds, say }) {
  const startMs = [];
  for (const i of round % 2 === 0 ? [1, 0] : [0, 1])
    startMs[i] = await startAlone(programs[i], say);
  const samples = [];
  for (let turn = 0; turn < pairsPerRound; turn++)
    await withPair({ programs, turn, say }, async (pair) => {
      for (const started of pair) await write(survivorsOf(started)[0], 0);
      await wait(seconds * 1000);
      samples.push(await sideBySide(pair, turn, failOver));
    });
  return programs.map((_, i) => ({
    startCpuMs: trimmedMean(samples.map((pair) => pair[i].startCpuMs)),
    startMs: startMs[i],
    failoverMs: trimmedMean(samples.map((pair) => pair[i].failoverMs)),
  }));
}

const lines = {
  startCpuMs: 'CPU time until three voters have a leader',
  startMs: 'time until three voters have a leader',
  failoverMs: "the survivors' CPU time in a first failover",
};

export async function run({ release = Object.values(releasedCommits).at(-1), ...options }) {
  const { rounds, seconds, say } = options;
  const programs = [programOf(), programOfCommit(release)];
  // A first start fills the page cache, and a release's compile cache.
  await withPair({ programs, turn: 0, say }, (pair) => sideBySide(pair, 0, failOver));
  const results = [];
  for (let round = 1; round <= rounds; round++) {
    const pair = await runRound({ programs, round, seconds, say });
    results.push(pair);
    const text = (figures) => Object.values(figures).map((ms) => rounded(ms, 0));
    say(`round ${round}: ${text(pair[0]).join(', ')} ms against ${text(pair[1]).join(', ')} ms`);
  }
  const rows = Object.entries(lines).map(([figure, what]) => {
    const pairs = results.map((pair) => pair.map((figures) => figures[figure]));
    return pairedRow({ what, unit: 'ms', pairs, peerName: release });
  });
  return { rows, profileText: '' };
}
