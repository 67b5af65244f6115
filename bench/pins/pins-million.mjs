// Three agents with 1,000,000 resting pins (--count), written straight into their data folders:
// memory, latencies, the time to restart and to switch over, and the catalog's size.
import { statSync } from 'node:fs';
import { actingLeader, asked, pageOf, until } from '../../src/cli/demo/wait.ts';
import { startCluster } from '../harness/cluster.mjs';
import { quantile, row } from '../harness/figures.mjs';
import {
  allReporting,
  allVerified,
  countOf,
  hourMs,
  memoryMB,
  restingConfig,
  secondsOf,
  summaryWhere,
} from './pins-load.mjs';
import { catalogOf, seedPins } from './pins-seed.mjs';

const timedCalls = {
  '/status': 'getStatus',
  '/v1/pins': 'listPins',
  '/safe-to-stop': 'getSafeToStop',
};

async function latencyMs(node, path, share) {
  const all = [];
  const ask = () => node.client()[timedCalls[path]]();
  for (let i = 0; i < 100; i++) all.push(1000 * (await secondsOf(ask)));
  return quantile(all, share);
}

function ready(node) {
  const isReady = async () => (await asked(() => node.client().getReadiness()))?.ready || null;
  return until(`${node.name} is ready`, hourMs, isReady);
}

export async function run({ count: given, say }) {
  const count = countOf(given, 1_000_000);
  const three = await startCluster(say, restingConfig);
  const { cluster, ending } = three;
  const { nodes } = cluster;
  try {
    await allReporting(cluster);
    const pages = await Promise.all(nodes.slice(0, 2).map(pageOf));
    for (const { name } of nodes) ending.add(name);
    await Promise.all(nodes.map(({ name }) => cluster.kill(name)));
    const peers = pages.map(({ node }) => node.peerId);
    say(`seeded in ${await secondsOf(() => seedPins(nodes, peers, count))} s`);
    for (const { name } of nodes) cluster.start(name);
    const leader = cluster.node(
      (await until('a leader', hourMs, () => actingLeader(cluster))).name,
    );
    await allVerified(leader, count);
    const rows = [row({ what: "leader's memory", unit: 'MB', ours: memoryMB(leader) })];
    for (const path of Object.keys(timedCalls))
      for (const share of [0.5, 0.99]) {
        const what = `${path}, p${100 * share}`;
        rows.push(row({ what, unit: 'ms', ours: await latencyMs(leader, path, share) }));
      }

    const holder = nodes.find((node) => node !== leader);
    await cluster.kill(holder.name);
    const readySeconds = await secondsOf(() => {
      cluster.start(holder.name);
      return ready(holder);
    });
    const checkSeconds = await secondsOf(async () => {
      await summaryWhere(leader, 'the check', ({ checking }) => checking > 0);
      await allVerified(leader, count);
    });
    const switchSeconds = await secondsOf(async () => {
      await leader.client().transferLeadership({ body: { to: holder.name } });
      await allVerified(holder, count);
    });
    rows.push(
      row({ what: "a holder's restart after kill -9, until ready", unit: 's', ours: readySeconds }),
      row({ what: 'until its copies are verified', unit: 's', ours: readySeconds + checkSeconds }),
      row({ what: 'switchover, until /status has checked all', unit: 's', ours: switchSeconds }),
      row({ what: "first leader's memory at the end", unit: 'MB', ours: memoryMB(leader) }),
      row({
        what: 'catalog per pin',
        unit: 'bytes',
        ours: statSync(catalogOf(leader)).size / count,
      }),
    );
    return { rows, count, profileText: `${count} pins` };
  } finally {
    await three.end();
  }
}
