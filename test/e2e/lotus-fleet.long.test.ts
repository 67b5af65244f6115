/**
 * The manual's configuration in Debian's HAProxy, before two agents. Each watches a server that
 * speaks Lotus's recorded API. Only the addresses of the configuration are replaced.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startHaproxy } from '../haproxy.ts';
import { lotusMethods, rpcToken, startRpcServer } from '../unit/daemons/lotus/rpc-server.ts';
import { createCluster } from './cluster.ts';

const names = ['master-1', 'worker-1'];
const patiently = { timeout: 60_000, interval: 250 };

async function startLotus(name: string) {
  const server = await startRpcServer(lotusMethods());
  onTestFinished(() => server.close());
  const node = { server, headAgeS: 0 };
  server.methods.set('Filecoin.ChainHead', () => {
    const Timestamp = Math.floor(Date.now() / 1000) - node.headAgeS;
    return { result: { Height: 100, Cids: [], Blocks: [{ Timestamp }] } };
  });
  server.methods.set('Filecoin.SyncState', { result: { ActiveSyncs: [] } });
  server.methods.set('Filecoin.NodeStatus', { result: { SyncStatus: { Behind: 0 } } });
  server.methods.set('Filecoin.Session', { result: name });
  return node;
}

test('calls reach only the nodes that answer and are synced', async () => {
  const [first, second] = [await startLotus('first'), await startLotus('second')];
  const cluster = await createCluster({ names });
  onTestFinished(() => cluster.stop());
  const file = join(cluster.dir, 'lotus.token');
  writeFileSync(file, rpcToken);
  const nodes = [];
  for (const [at, { server }] of [first, second].entries()) {
    const { name, url } = cluster.node(names[at] ?? '');
    const lotus = { mode: 'external', url: server.url, auth: { type: 'bearer', file } };
    const config = { openProbes: true, daemons: { lotus } };
    writeFileSync(join(cluster.dir, `${name}.yaml`), JSON.stringify(config));
    nodes.push({ lotus: server.url, agent: url });
  }
  cluster.startAll();
  const haproxy = await startHaproxy(cluster.dir, nodes);
  onTestFinished(haproxy.stop);

  async function call(): Promise<unknown> {
    const response = await fetch(`${haproxy.url}/rpc/v1`, {
      method: 'POST',
      headers: { authorization: `Bearer ${rpcToken}` },
      body: JSON.stringify({ id: 1, method: 'Filecoin.Session', params: [] }),
      signal: AbortSignal.timeout(2000),
    });
    return response.ok ? ((await response.json()) as { result: string }).result : response.status;
  }

  async function answerers(): Promise<unknown[]> {
    const seen = new Set<unknown>();
    for (let i = 0; i < 6; i++) seen.add(await call());
    return [...seen].sort();
  }

  await cluster.leader();
  await expect.poll(answerers, patiently).toEqual(['first', 'second']);
  first.headAgeS = 3600;
  await expect.poll(answerers, patiently).toEqual(['second']);
  second.server.status = null;
  await expect.poll(answerers, patiently).toEqual([503]);
  // A node that has caught up serves again, also while its cluster has no quorum.
  await cluster.signal('worker-1', 'SIGKILL');
  first.headAgeS = 0;
  await expect.poll(answerers, patiently).toEqual(['first']);
});
