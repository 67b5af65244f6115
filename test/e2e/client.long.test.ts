/** The client leaves real agents that hang or have lost their quorum. */
import { expect, onTestFinished, test } from 'vitest';
import { createClient } from '#api/client/index.ts';
import { type Cluster, createCluster } from './cluster.ts';

const entry = { type: 'knowledge_graph', key: 'k', expectedVersion: 0, body: {} } as const;

async function started(...names: string[]): Promise<Cluster> {
  const cluster = await createCluster({ names });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.voters(names.length);
  return cluster;
}

const addressOf = (cluster: Cluster, name: string) => ({
  url: cluster.node(name).url,
  token: cluster.token(name),
});

test('a write to a suspended leader is applied once, also when that leader wakes up', async () => {
  const cluster = await started('master-1', 'master-2', 'worker-1');
  const leader = await cluster.leader();
  const client = createClient({ urls: [leader, 'worker-1'].map((one) => addressOf(cluster, one)) });
  await client.getStatus();
  await cluster.signal(leader, 'SIGSTOP');
  const { version } = await client
    .putIndexEntry(entry)
    .finally(() => cluster.signal(leader, 'SIGCONT'));
  expect(client.url).toBe(cluster.node('worker-1').url);
  const read = { type: entry.type, key: entry.key, consistency: 'linearizable' } as const;
  expect(await client.at(cluster.node(leader).url).getIndexEntry(read)).toMatchObject({ version });
});

test('a write does not wait for the deadline of an agent without a quorum', async () => {
  // A second cluster stands for the other side of a partition.
  const minority = await started('master-1', 'master-2', 'worker-1');
  const majority = await started('master-1');
  const leader = await minority.leader();
  for (const { name } of minority.nodes)
    if (name !== leader) await minority.signal(name, 'SIGKILL');
  const cutOff = addressOf(minority, leader);
  const client = createClient({ urls: [cutOff, addressOf(majority, 'master-1')] });
  await client.putIndexEntry({ ...entry, timeoutMs: 60_000 }, { timeoutMs: 50_000 });
  expect(client.url).toBe(majority.node('master-1').url);
});
