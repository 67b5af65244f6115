/** Names beside members of release 0.2.0: before the upgrade has ended, and if one goes back. */
import { expect, onTestFinished, test } from 'vitest';
import { createClient } from '../../src/client/index.ts';
import { nobodysCid } from '../conformance/content.ts';
import { createCluster } from '../e2e/cluster.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const deadline = { timeout: 60_000, interval: 100 };

test('a name waits for the last upgrade, and an old member counts its holds', async () => {
  const released = programOfCommit(releasedCommits['0.2.0']);
  let isOld = true;
  const cluster = await createCluster({
    names: ['master-1', 'master-2', 'worker-1'],
    programOf: (name) => (name === 'worker-1' && isOld ? released : undefined),
  });
  onTestFinished(cluster.stop);
  const clientOf = (name: string) => {
    const client = createClient({ urls: [cluster.node(name).url], token: cluster.token(name) });
    onTestFinished(() => client.close());
    return client;
  };
  async function restartWorker(asOld: boolean): Promise<void> {
    await cluster.signal('worker-1', 'SIGTERM');
    isOld = asOld;
    cluster.start('worker-1');
    await cluster.leader();
  }
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leader();
  const master = clientOf('master-1');
  const worker = clientOf('worker-1');
  const cid = nobodysCid(1);
  const set = () => master.putName({ name: 'site', body: { cid } });
  await expect(set()).rejects.toThrow('release 0.3');

  await restartWorker(false);
  await expect.poll(set, deadline).toMatchObject({ cid });

  await restartWorker(true);
  const authorization = `Bearer ${cluster.token('worker-1')}`;
  const requests = `${cluster.node('worker-1').url}/pinning/pins`;
  const made = await fetch(requests, {
    method: 'POST',
    headers: { authorization, 'content-type': 'application/json' },
    body: JSON.stringify({ cid }),
  });
  const { requestid } = (await made.json()) as { requestid: string };
  const how = { method: 'DELETE', headers: { authorization } };
  expect((await fetch(`${requests}/${requestid}`, how)).status).toBe(202);
  expect((await master.deletePin({ cid: '@site' })).keptFor).toEqual(['site']);
  expect(await worker.getPin({ cid })).toMatchObject({ name: 'site' });
  expect((await master.deleteName({ name: 'site' })).unpinned).toEqual([cid]);
  await expect.poll(async () => (await worker.listPins()).pins, deadline).toEqual([]);
});
