// Many small pins on three agents (--count, 10,000 by default): how fast they are added and copied,
// what they cost at rest, and how long a switchover and the repair after a lost node take.
import { statSync } from 'node:fs';
import { pageOf, until } from '#cli/demo/wait.ts';
import { startCluster } from '../harness/cluster.mjs';
import { row } from '../harness/figures.mjs';
import {
  addFiles,
  allReporting,
  allVerified,
  config,
  countOf,
  hourMs,
  memoryMB,
  restingCpu,
  secondsOf,
  summaryWhere,
  termOf,
} from './pins-load.mjs';
import { catalogOf } from './pins-seed.mjs';

/** Kills a follower, and times the repair from the end of the grace period to the last copy. */
async function repairRate({ cluster, ending }, leader, lost, count) {
  // Every file is one block of 1 kB, so the stored bytes count the copies.
  const stored = async (node) => (await summaryWhere(node, 'a summary', () => true)).bytesStored;
  const copies = (await stored(lost)) / 1000;
  const survivors = cluster.living().filter((node) => node !== lost);
  const total = async () => (await Promise.all(survivors.map(stored))).reduce((a, b) => a + b);
  const before = await total();
  ending.add(lost.name);
  await cluster.kill(lost.name);
  const begins = async () => {
    const { fetching } = (await pageOf(leader)).replication;
    return fetching > 0 || (await total()) > before ? true : null;
  };
  await until('the first repair', hourMs, begins);
  const seconds = await secondsOf(() => allVerified(leader, count));
  await summaryWhere(leader, 'all trims', ({ overReplicated }) => overReplicated === 0);
  return { copies, perSecond: copies / seconds };
}

/** The leader's CPU use in the first window in which it moves no copies to even out the nodes. */
async function cpuWithoutMoves(leader) {
  const rebalanceOf = async () => (await summaryWhere(leader, 'a summary', () => true)).rebalance;
  for (;;) {
    await summaryWhere(leader, 'the last move', ({ rebalance }) => rebalance?.state !== 'moving');
    const before = await rebalanceOf();
    const cpu = await restingCpu(leader);
    const after = await rebalanceOf();
    if (after?.state !== 'moving' && after?.bytesLeft === before?.bytesLeft) return cpu;
  }
}

export async function run({ count: given, say }) {
  const count = countOf(given, 10_000);
  const three = await startCluster(say, config);
  const { cluster, node: first } = three;
  try {
    await allReporting(cluster);
    const term = await termOf(first);
    const addSeconds = await secondsOf(async () => {
      await addFiles(first, count);
      await allVerified(first, count);
    });
    const loadedMB = memoryMB(first);
    say(`${count} pins added and copied in ${addSeconds.toFixed(1)} s`);
    const cpu = await cpuWithoutMoves(first);
    const restingMB = memoryMB(first);
    const catalogBytes = statSync(catalogOf(first)).size;

    const [second, third] = cluster.nodes.filter((node) => node !== first);
    const checkSeconds = await secondsOf(async () => {
      await first.client().transferLeadership({ body: { to: second.name } });
      await allVerified(second, count);
    });
    say(`${loadedMB.toFixed()} MB, ${cpu.toFixed(1)} % CPU, ${checkSeconds.toFixed(1)} s`);
    const repair = await repairRate(three, second, third, count);
    const elections = (await termOf(second)) - term - 1;
    const rows = [
      row({ what: 'added and copied', unit: 'pins/s', ours: count / addSeconds }),
      row({ what: "leader's memory after the last copy", unit: 'MB', ours: loadedMB }),
      row({ what: "leader's memory at rest", unit: 'MB', ours: restingMB }),
      row({ what: "leader's CPU at rest", unit: '%', ours: cpu }),
      row({ what: 'switchover, until /status has checked all', unit: 's', ours: checkSeconds }),
      row({ what: 'repair after a node is lost', unit: 'copies/s', ours: repair.perSecond }),
      row({
        what: 'catalog per pin, with its metadata',
        unit: 'bytes',
        ours: catalogBytes / count,
      }),
      row({ what: 'elections besides the switchover', unit: '1', ours: elections }),
    ];
    const profileText = `${count} pins; ${repair.copies} copies repaired`;
    return { rows, count, profileText, ok: elections === 0 };
  } finally {
    await three.end();
  }
}
