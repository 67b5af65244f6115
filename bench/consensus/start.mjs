// The CPU time of three voters from their start until one leads, and that of the survivors in their
// first failover, from the leader's kill to the next acknowledged write. Each round starts this
// build and a release in turn: the last one, or that of --release COMMIT.
// --seconds is the rest before the kill. BELLWETHER_PROGRAM replaces this build.
import { setTimeout as wait } from 'node:timers/promises';
import { programOfCommit, releasedCommits } from '../../test/upgrade/releases.ts';
import { agentWrite, programOf, settledLeader, startCluster } from '../harness/cluster.mjs';
import { startCpuClock } from '../harness/cpu-time.mjs';
import { pairedRow, rounded } from '../harness/figures.mjs';

export const secondsUsual = 8;

/** The agent holds a write until it has a leader, so the wait costs it no further requests. */
async function write(node, n) {
  const { method, path, headers, body } = agentWrite(node, 'start');
  const response = await fetch(node.statusUrl + path(n), { method, headers, body: body(n) });
  await response.arrayBuffer();
  return response.ok;
}

async function measure(program, seconds, say) {
  const started = await startCluster(say, { logLevel: 'warn' }, program);
  try {
    const leader = await settledLeader(started);
    const survivors = started.cluster.nodes.filter((node) => node !== leader);
    await write(survivors[0], 0);
    await wait(seconds * 1000);
    const cpuMs = startCpuClock(survivors.map((node) => node.pid()));
    await started.cluster.kill(leader.name);
    while (!(await write(survivors[0], 1))) await wait(10);
    return { startCpuMs: started.electionCpuMs, startMs: started.electionMs, failoverMs: cpuMs() };
  } finally {
    await started.end();
  }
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
  for (const program of programs) await measure(program, 0, say);
  const results = [];
  for (let round = 1; round <= rounds; round++) {
    const pair = [];
    for (const i of round % 2 === 0 ? [1, 0] : [0, 1])
      pair[i] = await measure(programs[i], seconds, say);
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
