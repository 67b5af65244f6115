/** Announcements through outages, and a quarter of an hour later. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import {
  type Agents,
  areAnnounced,
  eventually,
  type Front,
  startAgents,
  startFront,
  writeFolder,
} from './agents.ts';
import { type Kubo, startDht, startKubo } from './kubos.ts';

/** kubo forgets an address that identify has reported after 15 minutes without a connection. */
const forgottenMs = 16 * 60_000;

export const startAnnouncer = (
  dir: string,
  front: Front,
  servers: readonly Pick<Kubo, 'address'>[],
  names = ['master-1'],
): Promise<Agents> =>
  startAgents({
    dir,
    names,
    env: { NODE_EXTRA_CA_CERTS: front.caFile },
    configOf: (name) => {
      const bootstrap = servers.map(({ address }) => address);
      const ipfsNetwork = { announce: true, bootstrap, allowPrivateAddresses: true };
      return name === names[0] ? { gateway: front.gateway, ipfsNetwork } : {};
    },
  });

async function publish(agents: Agents, name: string): Promise<string> {
  const folder = writeFolder(join(agents.dir, name), { 'a.txt': name });
  return (await agents.json<{ cid: string }>('sync', folder, name, '--public', '--min', '1')).cid;
}

export async function later(dir: string): Promise<void> {
  const [front, servers] = await Promise.all([startFront(dir), startDht(dir, 3)]);
  const agents = await startAnnouncer(dir, front, servers);
  const cid = await publish(agents, 'site');
  await eventually(agents, 'the site is announced', () => areAnnounced(agents, 1));
  const { ipns } = await agents.client.getName({ name: 'site' });
  const bootstrap = servers.map(({ address }) => address);

  async function readAsStrangers(when: string): Promise<void> {
    for (const [at, path] of [`/ipfs/${cid}`, `/ipns/${ipns}`].entries()) {
      const how = { routing: 'dhtclient', bootstrap, caFile: front.caFile } as const;
      const stranger = await startKubo(join(dir, `${when}-${at}`), how);
      assert.equal(await stranger.run('--timeout=60s', 'cat', `${path}/a.txt`), 'site');
      await stranger.kill();
    }
  }

  await readAsStrangers('now');
  // Without a connection, the servers know the address from the record alone.
  await agents.signal('master-1', 'SIGKILL');
  await wait(forgottenMs);
  // The agent returns only as a gateway, so it repeats no record.
  writeFileSync(join(dir, 'master-1.yaml'), JSON.stringify({ gateway: front.gateway }));
  agents.start('master-1');
  await agents.leader();
  await readAsStrangers('later');
}

export async function outages(dir: string): Promise<void> {
  const [front, servers] = await Promise.all([startFront(dir), startDht(dir, 3)]);
  const [entry] = servers as [Kubo];
  await entry.kill();
  const agents = await startAnnouncer(dir, front, [entry]);
  const hasIncident = async (code: string): Promise<boolean> =>
    (await agents.client.getStatus()).incidents.some((one) => one.code === code);
  await publish(agents, 'first');
  await eventually(agents, 'the DHT is an incident', () => hasIncident('dht-unreachable'));
  assert.match(await agents.cli('public'), /no: no bootstrap peer of the DHT answers/);

  await entry.start();
  for (const { address } of servers.slice(1)) await entry.run('swarm', 'connect', address);
  await eventually(agents, 'the name is announced', () => areAnnounced(agents, 1));
  await eventually(
    agents,
    'the incident ends',
    async () => !(await hasIncident('dht-unreachable')),
  );
  await publish(agents, 'second');
  await eventually(agents, 'both are announced', () => areAnnounced(agents, 2));

  // The next process has only the peers that this one has remembered.
  const before = await agents.client.getStatus();
  await entry.kill();
  const [pid = 0] = agents.networkPids('master-1');
  process.kill(pid, 'SIGKILL');
  await publish(agents, 'third');
  await eventually(agents, 'a new process announces', () => areAnnounced(agents, 3));
  assert.equal((await agents.client.getStatus()).election.term, before.election.term);

  await front.caddy.stop();
  await publish(agents, 'fourth');
  await eventually(agents, 'the gateway is an incident', () => hasIncident('gateway-unusable'));
  assert.ok(await areAnnounced(agents, 0));
  assert.match((await agents.cli('doctor')).replace(/\s+/g, ' '), /localhost:\d+ does not answer/);
}
