/** Debian's Alertmanager during a loss of quorum. */
import { globSync } from 'node:fs';
import { expect, test } from 'vitest';
import { needs } from '../machine.ts';
import { freePorts, getJson, until } from './cluster.ts';
import { eventually, recorded, startWatchedCluster } from './monitoring.ts';
import { startAlertmanager } from './monitoring-tools.ts';

test('member-failed fires through a loss of quorum that outlasts its expiry', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  const address = `127.0.0.1:${await freePorts(1)}`;
  const it = await startWatchedCluster({
    names: ['master-1', 'worker-1', 'worker-2'],
    configOf: () => ({
      alerts: { receivers: [{ type: 'alertmanager', url: `http://${address}` }] },
    }),
    // The agents' clocks are slow, so an alert expires after 75 s instead of 5 minutes.
    env: {
      LD_PRELOAD: globSync('/usr/lib/*/faketime/libfaketimeMT.so.1').join(),
      FAKETIME: '-225',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
    },
  });
  await startAlertmanager(it.dir, address);
  await it.voters(3);
  await it.leads('master-1');
  await it.set('alerts.rules.member-failed.forMs', 0);
  const firing = () =>
    getJson<{ endsAt: string }[]>(
      `http://${address}/api/v2/alerts?filter=alertname="member-failed"&filter=node="worker-2"`,
      { timeoutMs: 30_000 },
    );

  await it.signal('worker-2', 'SIGKILL');
  await eventually(firing, [{ status: { state: 'active' } }]);
  await recorded(it.node('worker-1').url, 'worker-2', 'firing');
  await it.signal('master-1', 'SIGKILL');
  const expiryMs = Date.parse((await firing())?.[0]?.endsAt ?? '');
  const hasOutlasted = async (): Promise<true | null> => {
    const isPast = Date.now() > expiryMs + 20_000;
    expect(await firing()).toHaveLength(1);
    return isPast || null;
  };
  await until('the first expiry has passed', hasOutlasted, { deadlineMs: 360_000 });

  it.startAll();
  await eventually(firing, []);
});
