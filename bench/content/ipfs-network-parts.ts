/** The measurements of ipfs-network.mjs: `PART FOLDER COUNT`, inside its network namespace. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSemaphore } from '../../src/system/semaphore.ts';
import {
  type Agents,
  areAnnounced,
  eventually,
  startFront,
} from '../../test/ipfs-network/agents.ts';
import { startAnnouncer } from '../../test/ipfs-network/announcing.ts';
import { hasCopies, provideFolder, startFetchers } from '../../test/ipfs-network/fetching.ts';
import { enterOwnNetwork, startDht, startKubo } from '../../test/ipfs-network/kubos.ts';

const [part, dir = '', given] = process.argv.slice(2);
const count = Number(given);
const deadlineMs = 1_200_000;
await enterOwnNetwork();
const servers = await startDht(dir, 3);

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return (performance.now() - beganMs) / 1000;
}

function peakMegabytes(agents: Agents): number {
  const peaks = agents.nodes
    .flatMap(({ name }) => agents.networkPids(name))
    .map((pid) => /^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  return (Math.max(...peaks.map(Number)) * 1024) / 1e6;
}

async function fetchFolder(): Promise<object> {
  const how = { routing: 'dhtclient', bootstrap: servers.map(({ address }) => address) } as const;
  const cid = await provideFolder(
    await startKubo(join(dir, 'provider'), how),
    join(dir, 'files'),
    count,
  );
  const peer = await startKubo(join(dir, 'peer'), how);
  const ofKubo = await secondsOf(() => peer.run('pin', 'add', cid));
  await peer.kill();
  const agents = await startFetchers(dir, how.bootstrap);
  await agents.voters(3);
  const ours = await secondsOf(async () => {
    await agents.client.putPin({ cid, body: { min: 3, max: 3 } });
    await eventually(agents, 'three copies', () => hasCopies(agents, cid, 3), deadlineMs);
  });
  return { ours: count / 5 / ours, kubo: count / 5 / ofKubo, megabytes: peakMegabytes(agents) };
}

async function announceRoots(): Promise<object> {
  const names = ['master-1', 'master-2', 'worker-1'];
  const agents = await startAnnouncer(dir, await startFront(dir), servers, names);
  await agents.voters(3);
  const { client } = agents;
  const termOf = async (): Promise<number> => (await client.getStatus()).election.term;
  const term = await termOf();
  const slots = createSemaphore(4);
  async function publish(at: number): Promise<void> {
    const { cid } = await client.addContent({ name: `${at}.txt`, body: Buffer.from(`root ${at}`) });
    await client.publishPin({ cid });
  }
  const seconds = await secondsOf(async () => {
    await Promise.all(Array.from({ length: count }, (_, at) => slots.run(() => publish(at))));
    await eventually(agents, 'all are announced', () => areAnnounced(agents, count), deadlineMs);
  });
  return { seconds, megabytes: peakMegabytes(agents), elections: (await termOf()) - term };
}

console.log(JSON.stringify(await (part === 'fetch' ? fetchFolder() : announceRoots())));
process.exit(0);
