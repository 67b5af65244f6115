// The CPU time of a log write on three voters, against a release, and the rate against etcd.
// Two identical processes can differ by a fifth for their whole life, so each round starts new
// clusters. The machine's speed drifts too, so the systems take short turns within a round.
// BELLWETHER_PROGRAM replaces this build, which lets a release run against itself.
import { programOfCommit } from '../../test/upgrade/releases.ts';
import { programOf, settledLeader, startCluster, tokenOf } from '../harness/cluster.mjs';
import { peakMegabytesOf, startCpuClock } from '../harness/cpu-time.mjs';
import { pairedRow, rounded, row } from '../harness/figures.mjs';
import { startEtcd } from '../peers/etcd.mjs';
import { loadOn } from './write-load.mjs';

const clientCounts = [1, 64];
const turns = 4;
/** V8 compiles what runs hot while it runs, which takes this many writes from each crowd. */
const compileWrites = new Map([
  [64, 40_000],
  [1, 1500],
]);

async function startAgents(say, program) {
  const started = await startCluster(say, { logLevel: 'warn' }, program);
  const leader = await settledLeader(started);
  return {
    task: { kind: 'agent', port: leader.httpPort, token: tokenOf(leader) },
    pids: started.cluster.nodes.map((node) => node.pid()),
    end: started.end,
  };
}

async function startPeer() {
  const etcd = await startEtcd();
  const { url } = await etcd.leader();
  return {
    task: { kind: 'etcd', port: Number(new URL(url).port), token: null },
    pids: etcd.members.map((member) => member.pid()),
    end: etcd.end,
  };
}

async function takeTurn({ task, pids }, clients, seconds) {
  const cpuMs = startCpuClock(pids);
  const asked = { ...task, clients, batch: 1, prefix: `p${Date.now()}`, warmupSeconds: 0.2 };
  const { writes, perSecond, refused } = await loadOn(asked, seconds);
  if (Object.keys(refused).length > 0) throw new Error(`refused: ${JSON.stringify(refused)}`);
  return { writes, perSecond, cpuMs: cpuMs() };
}

async function warm(system) {
  for (const [clients, wanted] of compileWrites)
    for (let done = 0; done < wanted; ) done += (await takeTurn(system, clients, 2)).writes;
}

/** The figures of each system, from turns in alternating order. */
async function measure(systems, clients, seconds) {
  const sums = new Map(systems.map((system) => [system, { writes: 0, perSecond: 0, cpuMs: 0 }]));
  for (let turn = 0; turn < turns; turn++)
    for (const system of turn % 2 === 0 ? systems : systems.toReversed()) {
      const figures = await takeTurn(system, clients, seconds / turns);
      for (const [name, value] of Object.entries(figures)) sums.get(system)[name] += value;
    }
  return [...sums.values()].map(({ writes, perSecond, cpuMs }) => ({
    cpuUs: (1000 * cpuMs) / writes,
    perSecond: perSecond / turns,
  }));
}

async function runRound(programs, seconds, say) {
  const systems = [];
  try {
    for (const program of programs) systems.push(await startAgents(say, program));
    systems.push(await startPeer());
    await Promise.all(systems.slice(0, programs.length).map(warm));
    const cases = [];
    for (const clients of clientCounts) cases.push(await measure(systems, clients, seconds));
    const peakMB = Math.max(...systems[0].pids.map((pid) => peakMegabytesOf({ pid })));
    return { cases, peakMB };
  } finally {
    for (const system of systems) await system.end();
  }
}

export async function writesBesideRelease({ release, rounds, seconds, say }) {
  const programs = [programOf(), programOfCommit(release)];
  const results = [];
  for (let round = 1; round <= rounds; round++) {
    results.push(await runRound(programs, seconds, say));
    const text = ({ cpuUs, perSecond }) => `${rounded(cpuUs, 0)} us ${rounded(perSecond, 0)}/s`;
    for (const [i, figures] of results.at(-1).cases.entries())
      say(`round ${round}, ${clientCounts[i]} clients: ${figures.map(text).join(', ')}`);
  }
  const rows = clientCounts.flatMap((clients, i) => {
    const from = clients === 1 ? '1 client' : `${clients} clients`;
    const line = (what, unit, figure, peerName, peer) => {
      const pairs = results.map(({ cases }) => [cases[i][0][figure], cases[i][peer][figure]]);
      return pairedRow({ what, unit, pairs, peerName, digits: 0 });
    };
    return [
      line(`CPU time of a write, ${from}`, 'us', 'cpuUs', release, 1),
      line(`writes, ${from}`, '1/s', 'perSecond', release, 1),
      line(`writes, ${from}`, '1/s', 'perSecond', 'etcd (defaults)', 2),
    ];
  });
  const peakMB = Math.max(...results.map((result) => result.peakMB));
  rows.push(row({ what: 'peak memory of an agent', unit: 'MB', ours: peakMB, digits: 0 }));
  return { rows, profileText: '' };
}
