/** With real kubo and ipfs-cluster daemons, an agent's answers match the schemas of /openapi.json. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Client, createClient } from '#api/client/index.ts';
import { checked, readAll } from '../e2e/checked-client.ts';
import { until } from '../e2e/cluster.ts';
import { createDaemonCluster, type DaemonCluster } from './daemon-cluster.ts';

const patience = { deadlineMs: 120_000, everyMs: 500 };
let cluster: DaemonCluster;

beforeAll(async () => {
  cluster = await createDaemonCluster({ names: ['master-1', 'worker-1'], workersMayLead: false });
  cluster.startAll();
  await cluster.leader();
});
afterAll(() => cluster.end());

const clientAt = (name: string): Client =>
  checked(createClient({ urls: cluster.node(name).url, token: cluster.token(name) }));

test.each([
  ['master-1', 'service'],
  ['worker-1', 'follow'],
] as const)('%s with its %s daemon', async (name, which) => {
  const client = clientAt(name);
  const type = `ipfs_cluster_${which}` as const;
  const { cid } = await client.addContent({ name, body: name });
  const isListed = async () => {
    const { data } = await client.compatListClusterPins({ which });
    return data.pins.some((pin) => pin.cid === cid) || null;
  };
  await until('the pin in ipfs-cluster', isListed, patience);
  for (const read of [client.compatGetClusterStatus, client.compatListClusterPeers])
    await until(
      "the daemon's answer",
      async () => (await read({ which })).success || null,
      patience,
    );
  expect((await client.getDaemon({ type, timeoutMs: 10_000 })).state).toBe('running');
  await client.getDaemonLogs({ type });
  await client.getPin({ cid });
  await client.getMember({ name });
  await client.compatCheckHealth({ body: { force_check: true } });
  await client.compatGetDaemonStatus();
  await client.compatGetLogs({ backend: 'ipfs' });
  await client.compatGetClusterConfig({ which });
  await client.compatUpdateClusterConfig({ which, body: {} });
  await readAll(client, 'whatIf', 'getAdoption', 'exportKeySeed');
  await client.compatDaemonAction({ body: { daemon_name: type, action: 'restart', force: true } });
  await client.listEvents({ limit: 1000 });
});
