// How soon 2,000 files of 1 kB (--count) have two copies each: three agents, and then three peers
// of ipfs-cluster with a kubo each. Those run with their default settings, on loopback.
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '#cli/demo/wait.ts';
import { startKubo, startService } from '../../test/daemons/foreign-daemons.ts';
import { startCluster } from '../harness/cluster.mjs';
import { row } from '../harness/figures.mjs';
import {
  addFiles,
  allReporting,
  allVerified,
  clients,
  config,
  countOf,
  fileBytes,
  hourMs,
  inLanes,
  secondsOf,
} from './pins-load.mjs';

const addressOf = ({ swarm, peerId }) => `/ip4/127.0.0.1/tcp/${swarm}/p2p/${peerId}`;

async function ours(count, say) {
  const { cluster, node, end } = await startCluster(say, config);
  const work = () => addFiles(node, count).then(() => allVerified(node, count));
  return allReporting(cluster)
    .then(() => secondsOf(work))
    .finally(end);
}

async function textOf(url, how) {
  const response = await fetch(url, how);
  const text = await response.text();
  if (!response.ok) throw new Error(`${url}: ${text}`);
  return text;
}

async function startPeers(folder, running) {
  const secret = randomBytes(32).toString('hex');
  const [kubos, services] = [[], []];
  for (let n = 0; n < 3; n++) {
    const kubo = await startKubo(join(folder, `kubo-${n}`));
    running.push(kubo);
    for (const other of kubos) await kubo.ipfs('swarm', 'connect', addressOf(other));
    kubos.push(kubo);
    const peer = n === 0 ? {} : { peer: services.map(addressOf).join() };
    const home = join(folder, `service-${n}`);
    services.push(await startService({ folder: home, kubo: kubo.url, secret, ...peer }));
    running.push(services[n]);
  }
  await until('metrics of all peers', 120_000, async () => {
    const metrics = JSON.parse(await textOf(`${services[0].url}/monitor/metrics/freespace`));
    return metrics.length === services.length ? true : null;
  });
  return { kubos, url: services[0].url };
}

async function theirs(count) {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-bench-'));
  const running = [];
  try {
    const { kubos, url } = await startPeers(folder, running);
    const pinsOf = async (kubo) => {
      const text = await textOf(`${kubo.url}/api/v0/pin/ls?type=recursive`, { method: 'POST' });
      return Object.keys(JSON.parse(text).Keys ?? {}).length;
    };
    const copies = async () => (await Promise.all(kubos.map(pinsOf))).reduce((a, b) => a + b);
    const before = await copies();
    return await secondsOf(async () => {
      await inLanes(count, clients, (n) => {
        const body = new FormData();
        body.set('file', new Blob([randomBytes(fileBytes)]), `file-${n}`);
        return textOf(`${url}/add?replication-min=2&replication-max=2`, { method: 'POST', body });
      });
      const isDone = async () => ((await copies()) - before >= 2 * count ? true : null);
      await until('all copies in kubo', hourMs, isDone, 1000);
    });
  } finally {
    for (const daemon of running.reverse()) await daemon.end();
    rmSync(folder, { recursive: true, force: true });
  }
}

export async function run({ count: given, say }) {
  const count = countOf(given, 2000);
  const seconds = await ours(count, say);
  say(`ours: ${seconds.toFixed(1)} s`);
  const peer = await theirs(count);
  const what = `${count} files with two copies each`;
  const rows = [row({ what, unit: 's', ours: seconds, peer, peerName: 'ipfs-cluster' })];
  return { rows, count, profileText: `${(peer / seconds).toFixed(1)} times sooner` };
}
