/** The probe of each daemon. */
import { expect, onTestFinished, test } from 'vitest';
import { createHttpServer } from '#api/http/server/server.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import type { DaemonView } from '#daemons/api.ts';
import { finding, runningView, stopped } from '../compat/dashboard/fake-daemons.ts';
import { createTestAgent } from '../test-agent.ts';

function open(openProbes = true) {
  const agent = createTestAgent();
  const options = { host: '0.0.0.0', port: 0, names: [], version: '0', onBug: () => undefined };
  const port = createHttpServer(agent, { ...options, openProbes });
  onTestFinished(() => port.close());
  return { agent, server: port.server };
}

const refusing = { ...finding(), problems: [{ code: 'unauthorized', text: '' }] };

test.each<[DaemonType, Partial<DaemonView>, string[]]>([
  ['ipfs', {}, []],
  ['ipfs', { state: 'starting' }, ['running']],
  ['ipfs', { checkError: 'no answer' }, ['answering']],
  ['ipfs', { finding: refusing }, ['answering']],
  ['lotus', { finding: finding({ sync_status: 'synced' }) }, []],
  ['lotus', { finding: finding({ sync_status: 'syncing' }) }, ['synced']],
  ['ipfs_cluster_service', {}, ['kubo']],
])('%s with %j lacks %j', async (type, change, unmet) => {
  const { agent, server } = open();
  agent.unmet = ['quorum'];
  agent.fakeDaemons.one('ipfs').set(stopped);
  agent.fakeDaemons.one(type).set({ ...runningView(type), ...change });
  const answer = await server.inject(`/readyz/${type}`);
  const ready = unmet.length === 0;
  expect([answer.statusCode, answer.json()]).toEqual([ready ? 200 : 503, { ready, unmet }]);
});

test('a synced Lotus is not ready before its chain was compared', async () => {
  const { agent, server } = open();
  Object.assign(agent, { isChainCompared: () => false });
  const synced = finding({ sync_status: 'synced' });
  agent.fakeDaemons.one('lotus').set({ ...runningView('lotus'), finding: synced });
  const answer = await server.inject('/readyz/lotus');
  expect([answer.statusCode, answer.json()]).toEqual([503, { ready: false, unmet: ['chain'] }]);
});

test('a daemon that is off is not ready, and the probe is open only with the others', async () => {
  const { server } = open();
  for (const method of ['GET', 'HEAD', 'OPTIONS'] as const)
    expect((await server.inject({ method, url: '/readyz/lotus' })).statusCode).toBe(503);
  expect((await open(false).server.inject('/readyz/lotus')).statusCode).toBe(401);
});
