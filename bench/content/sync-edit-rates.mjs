// Writes of 1 kB into one folder with two synced copies, from 1, 4 and 64 clients, on three agents
// and on Garage in turn. Each round writes into a new folder. Afterwards every file is read back.
import { randomBytes } from 'node:crypto';
import { Pool } from 'undici';
import { startCluster, tokenOf } from '../harness/cluster.mjs';
import { cpuSecondsOf, peakMegabytesOf } from '../harness/cpu-time.mjs';
import { median, rounded, row } from '../harness/figures.mjs';
import { startGarage } from '../peers/garage.mjs';
import { preparePeers } from '../peers/peers.mjs';
import { allReporting, config, inLanes } from '../pins/pins-load.mjs';

const fileBytes = 1000;
const megabytesMax = 500;
/** `share` is the wanted part of Garage's rate. */
const loads = [
  { clients: 1, writes: 300, share: 1 },
  { clients: 4, writes: 1000, share: 0.5 },
  { clients: 64, writes: 3000, share: 1 },
];

async function startAgents(say) {
  const { cluster, node, end } = await startCluster(say, {
    ...config,
    replication: { min: 2, max: 2 },
  });
  await allReporting(cluster);
  const pool = new Pool(node.statusUrl);
  const headers = {
    authorization: `Bearer ${tokenOf(node)}`,
    'content-type': 'application/octet-stream',
  };
  async function send(method, path, body) {
    const answer = await pool.request({ method, path, headers, body });
    const bytes = Buffer.from(await answer.body.bytes());
    if (answer.statusCode !== 200) throw new Error(`${path}: ${bytes}`);
    return bytes;
  }
  await send('PUT', '/v1/names/bench/files/first', 'first');
  return {
    name: 'Bellwether',
    processes: cluster.nodes.map(({ pid }) => ({ pid: pid() })),
    add: (bytes, path) => send('PUT', `/v1/names/bench/files/${path}`, bytes).then(() => path),
    read: async (path) => [await send('GET', `/v1/content/@bench/${path}`)],
    end: () => pool.destroy().then(end),
  };
}

async function measure(system, { clients, writes }) {
  const folder = randomBytes(4).toString('hex');
  const cpuSeconds = () => system.processes.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
  const cpuBefore = cpuSeconds();
  const begunMs = performance.now();
  await inLanes(writes, clients, async (n) => {
    const bytes = randomBytes(fileBytes);
    const id = await system.add(bytes, `${folder}/${n}.bin`);
    if (id === null) throw new Error(`${system.name} has refused a write`);
    system.stored.push({ id, bytes });
  });
  const rate = (1000 * writes) / (performance.now() - begunMs);
  return { rate, cpuMs: (1000 * (cpuSeconds() - cpuBefore)) / writes };
}

async function readBack({ name, stored, read }) {
  await inLanes(stored.length, 16, async (n) => {
    const { id, bytes } = stored[n];
    if (!bytes.equals(Buffer.concat((await read(id)) ?? []))) throw new Error(`${name} lost ${id}`);
  });
}

export async function measureEditRates({ count = Infinity, peer, rounds, say }) {
  const hasPeer = peer && preparePeers(['garage']) !== null;
  const systems = [];
  try {
    for (const start of hasPeer ? [startAgents, startGarage] : [startAgents])
      systems.push({ ...(await start(say)), stored: [] });
    const sized = loads.map((load) => ({ ...load, writes: Math.min(load.writes, Number(count)) }));
    for (const system of systems) for (const load of sized.slice(1)) await measure(system, load);
    const rows = [];
    let ok = true;
    for (const load of sized) {
      const what = `1 kB writes into one folder, clients: ${load.clients}`;
      const rates = systems.map(() => []);
      for (let round = 1; round <= rounds; round++)
        for (const [at, system] of systems.entries()) {
          const { rate, cpuMs } = await measure(system, load);
          rates[at].push(rate);
          say(
            `${what}, ${system.name}: ${rounded(rate, 0)}/s, ${rounded(cpuMs, 2)} ms of CPU each`,
          );
        }
      const [ours, theirs = null] = rates.map(median);
      ok &&= ours >= load.share * theirs;
      rows.push(row({ what, unit: '1/s', ours, peer: theirs, peerName: 'Garage', digits: 0 }));
    }
    const peak = Math.max(...systems[0].processes.map(peakMegabytesOf));
    for (const system of systems) await readBack(system);
    rows.push(row({ what: 'peak memory of an agent', unit: 'MB', ours: peak, digits: 0 }));
    const limits = `Garage's rate (half of it for 4 clients), and ${megabytesMax} MB`;
    return { rows, limits, ok: ok && peak < megabytesMax };
  } finally {
    for (const system of systems) await system.end();
  }
}
