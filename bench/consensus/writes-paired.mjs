// The CPU time of a log write on three voters, against a release, and the rate against etcd.
// Two identical processes can differ by a fifth for their whole life, so each round starts new
// clusters. The machine's speed changes by half within seconds, so the systems take short turns.
// BELLWETHER_PROGRAM replaces this build, which lets a release run against itself.
import { setTimeout as wait } from 'node:timers/promises';
import { programOfCommit } from '../../test/upgrade/releases.ts';
import { programOf, tokenOf } from '../harness/cluster.mjs';
import { peakMegabytesOf, startCpuClock } from '../harness/cpu-time.mjs';
import { pairedRow, rounded, row } from '../harness/figures.mjs';
import { withPair } from '../harness/pairs.mjs';
import { startEtcd } from '../peers/etcd.mjs';
import { startLoad } from './write-load.mjs';

const turnSeconds = 0.4;
/** The rate is counted from then on. The CPU time is that of the whole turn. */
const rampSeconds = 0.05;
/** Followers apply, and catalogs commit, this long after a turn's last answer. */
const drainMs = 150;
/** V8 compiles what runs hot while it runs, which takes this many writes from each crowd. */
const compileWrites = new Map([
  [64, 40_000],
  [1, 2000],
]);
const clientCounts = [...compileWrites.keys()];

const systemOf = ({ cluster, leader }) => ({
  task: { kind: 'agent', port: leader.httpPort, token: tokenOf(leader) },
  pids: cluster.nodes.map((node) => node.pid()),
});

async function startPeer() {
  const etcd = await startEtcd();
  const { url } = await etcd.leader();
  return {
    task: { kind: 'etcd', port: Number(new URL(url).port), token: null },
    pids: etcd.members.map((member) => member.pid()),
    end: etcd.end,
  };
}

async function takeTurn({ load, pids }, seconds) {
  const cpuMs = startCpuClock(pids);
  const { writes, perSecond, refused } = await load.takeTurn(seconds, rampSeconds);
  if (Object.keys(refused).length > 0) throw new Error(`refused: ${JSON.stringify(refused)}`);
  await wait(drainMs);
  return { writes, perSecond, cpuMs: cpuMs() };
}

async function warm(system, wanted) {
  for (let done = 0; done < wanted;) done += (await takeTurn(system, 1)).writes;
}

/** The figures of each system, from turns in alternating order. The last system is etcd. */
async function measure(started, clients, seconds) {
  const systems = started.map(({ task, pids }) => ({
    pids,
    load: startLoad({ ...task, clients, batch: 1, prefix: `p${clients}` }),
    sums: { writes: 0, perSecond: 0, cpuMs: 0 },
  }));
  const [ours, release, etcd] = systems;
  const turns = Math.ceil(seconds / turnSeconds);
  try {
    const wanted = compileWrites.get(clients);
    await Promise.all([warm(ours, wanted), warm(release, wanted), warm(etcd, 1)]);
    for (let turn = 0; turn < turns; turn++)
      for (const system of turn % 2 === 0 ? systems : [release, ours, etcd]) {
        const figures = await takeTurn(system, turnSeconds);
        for (const [name, value] of Object.entries(figures)) system.sums[name] += value;
      }
  } finally {
    for (const { load } of systems) load.end();
  }
  return systems.map(({ sums: { writes, perSecond, cpuMs } }) => ({
    cpuUs: (1000 * cpuMs) / writes,
    perSecond: perSecond / turns,
  }));
}

async function runRound(pair, seconds) {
  const etcd = await startPeer();
  try {
    const systems = [...pair.map(systemOf), etcd];
    const cases = [];
    for (const clients of clientCounts) cases.push(await measure(systems, clients, seconds));
    const peakMB = Math.max(...systems[0].pids.map((pid) => peakMegabytesOf({ pid })));
    return { cases, peakMB };
  } finally {
    await etcd.end();
  }
}

export async function writesBesideRelease({ release, rounds, seconds, say }) {
  const programs = [programOf(), programOfCommit(release)];
  const results = [];
  for (let round = 1; round <= rounds; round++) {
    results.push(await withPair({ programs, turn: round, say }, (pair) => runRound(pair, seconds)));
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
