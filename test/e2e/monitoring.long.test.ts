/** Alerts, settings, history and what-if on five agents: through a failover, and without a quorum. */
import { expect, test } from 'vitest';
import type { AlertReport } from '#fleet/monitoring/api.ts';
import { runCommand } from './command.ts';
import { eventually, fiveNames, recorded, startWatchedCluster } from './monitoring.ts';

test('each alert is sent once, and every view works without a quorum', async () => {
  const it = await startWatchedCluster({
    names: fiveNames,
    configOf: (name) => (name === 'worker-2' ? { replication: { max: 4 } } : {}),
  });
  const command = async (name: string, ...words: string[]): Promise<string> => {
    const { out, err } = await runCommand(it.program, [...words, '--data', it.node(name).data]);
    return `${out}${err}`;
  };
  await it.voters(5);
  await it.set('alerts.rules.member-failed.forMs', '1s');
  await it.set('alerts.rules.no-leader.forMs', '3s');
  expect(await command('worker-2', 'config', 'set', 'replication.max', '5')).toBe(
    "replication.max = 4 (file; overrides the cluster's 5)\n",
  );
  await eventually(() => it.get('worker-1', '/v1/settings/history'), {
    changes: [{ value: 5 }, {}, {}],
  });
  const pin = '/v1/pins/bafkreih6nw4vqqtlrximc2jajvtvdnifahcrxhqzkc4ruy5ddhsbxkhxx4';
  expect((await it.write('worker-1', 'PUT', pin, {})).ok).toBe(true);
  await eventually(() => it.get('worker-1', pin), { min: 2, max: 5 });

  const leader = await it.leader();
  await it.signal('worker-3', 'SIGKILL');
  await recorded(it.node('worker-1').url, 'worker-3', 'firing');
  await it.signal(leader, 'SIGKILL');
  await eventually(() => it.told('member-failed', leader), ['firing']);
  it.startAll();
  await eventually(() => it.told('member-failed', 'worker-3'), ['firing', 'resolved']);
  await recorded(it.node('worker-1').url, leader, 'resolved');
  await recorded(it.node('worker-1').url, 'worker-3', 'resolved');

  const majority = ['master-1', 'master-2', 'worker-1'];
  await Promise.all(majority.map((name) => it.signal(name, 'SIGKILL')));
  for (const name of ['worker-2', 'worker-3'])
    await eventually(() => it.told('no-leader', name).slice(-1), ['firing']);
  const report = await it.get<AlertReport>('worker-3', '/v1/alerts');
  expect(report?.alerts).toContainEqual(
    expect.objectContaining({ rule: 'no-leader', state: 'firing', node: 'worker-3' }),
  );
  expect(JSON.stringify(report)).not.toContain('secret');
  expect(await command('worker-3', 'alerts')).toMatch(
    /^member-failed +resolved +critical +worker-3/m,
  );
  expect(await command('worker-3', 'config', 'history')).toMatch(
    /worker-2 +replication.max +unset +5/,
  );
  expect(await command('worker-3', 'what-if', 'lose', 'worker-2')).toMatch(/quorum +lost/);
  for (const node of ['worker-2', 'worker-3'])
    await eventually(async () => {
      const path = `/v1/history?metric=health_score&node=${node}`;
      return (await it.get<{ points: number[][] }>('worker-3', path))?.points.at(0);
    }, [expect.any(Number), expect.any(Number)]);
  const path = '/v1/settings/replication.min?timeoutMs=300';
  expect((await it.write('worker-3', 'PUT', path, { value: 1 })).status).toBe(503);
  expect(it.told('member-failed', 'worker-3')).toEqual(['firing', 'resolved']);
  expect(it.told('member-failed', leader)).toEqual(['firing', 'resolved']);
});

test('an alert reaches a receiver that only a worker has', async () => {
  const it = await startWatchedCluster({
    names: ['master-1', 'master-2', 'worker-1', 'worker-2'],
    configOf: (name) => ({ workersMayLead: false, ...(name !== 'worker-1' && { alerts: {} }) }),
  });
  await it.set('alerts.rules.member-failed.forMs', '1s');
  await eventually(() => it.get('worker-2', '/v1/settings/history'), { changes: [{}] });
  await it.signal('worker-2', 'SIGKILL');
  await recorded(it.node('master-1').url, 'worker-2', 'firing');
  it.start('worker-2');
  await recorded(it.node('master-1').url, 'worker-2', 'resolved');
  expect(it.told('member-failed', 'worker-2')).toEqual(['firing', 'resolved']);
  expect(await it.get('master-1', '/v1/alerts')).toMatchObject({
    deliveries: [{ ok: true, node: 'worker-1' }],
    receivers: [],
  });
});
