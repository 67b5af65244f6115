/** The built client with real agents: their answers match their schemas, and it outlives a leader. */
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type * as bellwether from '#api/client/index.ts';
import { checked, readAll } from './checked-client.ts';
import { type Cluster, createCluster, until } from './cluster.ts';

const type = 'knowledge_graph';
const patience = { deadlineMs: 60_000 };
let cluster: Cluster;
let client: bellwether.Client;

/** A client whose first address refuses writes, and whose second is the leader's. */
async function connect(leader: string): Promise<bellwether.Client> {
  const built: typeof bellwether = await import(join(dirname(cluster.program), 'client/index.js'));
  const first = ['leecher-1', leader];
  const names = new Set([...first, ...cluster.nodes.map(({ name }) => name)]);
  const urls = [...names].map((name) => ({
    url: cluster.node(name).url,
    token: cluster.token(name),
  }));
  return built.createClient({ urls, retryMs: 120_000 });
}

beforeAll(async () => {
  cluster = await createCluster({
    names: ['master-1', 'master-2', 'worker-1', 'leecher-1'],
    isLean: false,
  });
  cluster.startAll();
  await cluster.voters(3);
  client = await connect(await cluster.leader());
});

afterAll(async () => {
  await client?.close();
  await cluster.stop();
});

test('the answers of an agent are as /openapi.json says', async () => {
  const leader = await cluster.leader();
  const at = checked(client.at(cluster.node(leader).url));
  const name = 'worker-1';
  const { cid, task } = await at.addContent({ name: 'a.txt', min: 1, body: 'the leader dies' });
  await at.putPin({ cid, body: { labels: { team: 'a' }, expiresInMs: 1e9 } });
  await at.addPin({ body: { cid } });
  await at.batchPins({ body: { pin: [cid, 'no cid'] } });
  const { requestid } = await at.addPinRequest({ body: { cid, meta: { a: 'b' } } });
  await at.listPinRequests({ cid: [cid], meta: { a: 'b' } });
  await at.getPinRequest({ requestid });
  const edge = { from: 'a', to: 'b', type: 'knows' };
  await at.putIndexEntry({ type, key: 'edge', body: edge });
  await at.batchIndexEntries({
    type: 'embeddings',
    body: { operations: [{ op: 'put', key: 'v', value: { vector: [1, 0] } }] },
  });
  const { id } = await at.createSilence({ body: { rule: 'disk', durationMs: 60_000 } });
  await at.setSetting({ key: 'replication.min', body: { value: 1 } });
  await at.createJoinToken({ body: { role: 'worker' } });
  await at.createApiToken({ body: { scope: 'read', s3: true } });
  await at.setMemberRole({ name, body: { role: 'worker' } });
  await at.transferLeadership({ body: { dryRun: true } });
  await until('extracted text', () => at.getExtractedText({ cid }).catch(() => null), patience);
  await at.pauseCluster();
  await until('a verified copy', async () => (await at.getPin({ cid })).verified || null, patience);

  await readAll(at, 'getFollowerConfig', 'whatIf', 'getAdoption');
  await expect(at.getAdoption()).rejects.toMatchObject({ code: 'not-found' });
  await at.getTask({ id: task });
  await at.getMember({ name });
  await at.getDrain({ name });
  await at.explainMember({ name });
  await at.whatIf({ lose: name });
  await at.getHistory({ metric: (await at.listHistoryMetrics()).metrics[0]?.name as never });
  await at.getIndexEntry({ type, key: 'edge' });
  await at.listIndexEntries({ type: 'content_metadata', derived: true });
  await at.searchFiles({ q: 'leader', mode: 'text' });
  await at.searchVectors({ body: { vector: [1, 0] } });
  await at.getGraphNeighbors({ node: 'a' });
  await at.getGraphPath({ from: 'a', to: 'b' });
  await at.compatCheckHealth();
  await at.compatGetDaemonStatus();
  await at.compatGetLogs({ backend: 'libp2p' });
  await at.compatRestartBackend({ name: 'libp2p' });
  await at.compatDaemonAction({ body: { daemon_name: 'ipfs', action: 'status' } });
  for (const action of ['status', 'peers'] as const)
    await at.compatClusterAction({ body: { action } });
  await at.compatListClusterPins({ which: 'service' });

  await at.resumeCluster();
  await at.deleteSilence({ id });
  await at.deleteIndexEntry({ type, key: 'edge' });
  await at.deletePinRequest({ requestid });
  await at.deletePin({ cid });
});

test('writes go on while the leader is killed, and each is applied once', async () => {
  const leader = await cluster.leader();
  // Another node may lead by now.
  await client.close();
  client = await connect(leader);
  const counts = [0, 0, 0, 0];
  let targets = counts.map(() => Number.POSITIVE_INFINITY);
  // A write that was applied twice would meet another version than it expects.
  const writing = Promise.all(
    counts.map(async (_, lane) => {
      let expectedVersion = 0;
      for (let n = 1; n <= (targets[lane] ?? 0); n++) {
        const entry = { type, key: `lane-${lane}`, expectedVersion, body: { n } } as const;
        expectedVersion = (await client.putIndexEntry(entry)).version ?? 0;
        counts[lane] = n;
      }
    }),
  );
  await Promise.race([
    writing,
    until('writes', async () => Math.min(...counts) > 10 || null, patience),
  ]);
  expect(client.url).toBe(cluster.node(leader).url);
  await cluster.signal(leader, 'SIGKILL');
  targets = counts.map((count) => count + 20);
  await writing;

  const { entries } = await client.listIndexEntries({
    type,
    prefix: 'lane-',
    consistency: 'linearizable',
  });
  expect(entries.map(({ value }) => value.n)).toEqual(targets);
  const at = checked(client);
  await at.explainElection({ term: (await at.explainLeader()).term });
  await at.getStatus();
  for (const node of cluster.nodes.filter((one) => one.running()))
    await checked(client.at(node.url)).listEvents({ limit: 1000 });
});
