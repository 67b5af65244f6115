import { join } from 'node:path';
import { eventually } from '../../test/ipfs-network/agents.ts';
import { hasCopies, provideFolder, startFetchers } from '../../test/ipfs-network/fetching.ts';
import { enterOwnNetwork, startDht, startKubo } from '../../test/ipfs-network/kubos.ts';
import {
  announceMany,
  announceSixteen,
  peakMegabytes,
  secondsOf,
  startLargeDht,
} from '../../test/ipfs-network/large-dht.ts';

const [part, dir = '', given] = process.argv.slice(2);
const count = Number(given);
const deadlineMs = 1_200_000;
await enterOwnNetwork();

async function fetchFolder(): Promise<object> {
  const servers = await startDht(dir, 3);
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
  const dht = await startLargeDht();
  return { sixteen: await announceSixteen(dir, dht), ...(await announceMany(dir, dht, count)) };
}

console.log(JSON.stringify(await (part === 'fetch' ? fetchFolder() : announceRoots())));
process.exit(0);
