// Three agents with 1,000,000 resting pins (--count), written straight into their data folders:
// memory, latencies, the time to restart and to switch over, and the catalog's size.
// With `--release COMMIT`, that commit has the same pins beside them, and both leaders are asked in
// turn for the status and for `what-if`.
import { statSync } from 'node:fs';
import { actingLeader, asked, pageOf, until } from '#cli/demo/wait.ts';
import { programOfCommit } from '../../test/upgrade/releases.ts';
import { startCluster } from '../harness/cluster.mjs';
import { median, quantile, row } from '../harness/figures.mjs';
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

const requestCount = 100;
const timedCalls = {
  '/status': (client) => client.getStatus(),
  '/v1/pins': (client) => client.listPins(),
  '/safe-to-stop': (client) => client.getSafeToStop(),
};
const predictionCalls = {
  '/status': { count: 1000, ask: (client) => client.getStatus() },
  '/v1/what-if': { count: 11, ask: (client) => client.whatIf({ lose: 'master-2' }) },
};

const msOf = async (node, ask) => 1000 * (await secondsOf(() => ask(node.client())));

async function latencyMs(node, path, share) {
  const all = [];
  for (let i = 0; i < requestCount; i++) all.push(await msOf(node, timedCalls[path]));
  return quantile(all, share);
}

function ready(node) {
  const isReady = async () => (await asked(() => node.client().getReadiness()))?.ready || null;
  return until(`${node.name} is ready`, hourMs, isReady);
}

/** Stops the agents, writes the pins, and returns the leader once it has verified them all. */
async function seeded({ cluster, ending }, count, say) {
  const { nodes } = cluster;
  await allReporting(cluster);
  const pages = await Promise.all(nodes.slice(0, 2).map(pageOf));
  for (const { name } of nodes) ending.add(name);
  await Promise.all(nodes.map(({ name }) => cluster.kill(name)));
  const peers = pages.map(({ node }) => node.peerId);
  say(`seeded in ${await secondsOf(() => seedPins(nodes, peers, count))} s`);
  for (const { name } of nodes) cluster.start(name);
  const leader = cluster.node((await until('a leader', hourMs, () => actingLeader(cluster))).name);
  await allVerified(leader, count);
  return leader;
}

async function besideRelease(release, count, say) {
  const systems = [];
  const leaders = [];
  try {
    for (const program of [undefined, programOfCommit(release)]) {
      systems.push(await startCluster(say, restingConfig, program));
      leaders.push(await seeded(systems.at(-1), count, say));
    }
    const rows = [];
    for (const [path, call] of Object.entries(predictionCalls)) {
      const times = leaders.map(() => []);
      for (let n = 0; n < call.count; n++)
        for (const [i, leader] of leaders.entries()) times[i].push(await msOf(leader, call.ask));
      const [ours, peer] = times.map(median);
      rows.push(
        row({ what: `${path}, p50`, unit: 'ms', ours, peer, peerName: release, digits: 2 }),
      );
    }
    return { rows, count, profileText: `${count} pins` };
  } finally {
    for (const { end } of systems) await end();
  }
}

export async function run({ count: given, release, say }) {
  const count = countOf(given, 1_000_000);
  if (release) return besideRelease(release, count, say);
  const three = await startCluster(say, restingConfig);
  const { cluster } = three;
  const { nodes } = cluster;
  try {
    const leader = await seeded(three, count, say);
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
