/** Settings and silences through the shared rows of a real catalog. */

import { expect, test } from 'vitest';
import { monitoringRowOf } from '#base/wire/fleet/monitoring-rows.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { createLiveConfig } from '#cluster/config/cluster-settings.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { createSettings } from '#fleet/monitoring/settings.ts';
import { createSharedRows } from '#fleet/monitoring/shared-rows.ts';
import { createSilences } from '#fleet/monitoring/silences.ts';
import { ask } from '../../cluster/catalog/ask.ts';
import { createBench } from '../../cluster/catalog/log-writer.ts';

function nodeOn(bench: ReturnType<typeof createBench>, wallMs = () => 1000) {
  const flags = { role: 'master', nodeId: 'a', data: '/nowhere' };
  const live = createLiveConfig(loadConfig({ file: null, env: {}, flags }));
  const appliedIndex = () => bench.catalog.appliedIndex();
  const rows = createSharedRows({
    appliedIndex,
    query: async (name, args) => ({
      value: queries[name](bench.db, args),
      appliedIndex: appliedIndex(),
    }),
    catchUp: async () => undefined,
    propose: async (command) => bench.run(command),
    onChange: ({ settings }) => live.apply(settings.values),
  });
  const silences = createSilences(rows, wallMs, (name) => name === 'b');
  return { config: live.config, ...createSettings(live.config, rows, wallMs), silences };
}

test('concurrent changes on two nodes are all kept, each once', async () => {
  const bench = createBench();
  const [a, b] = [nodeOn(bench), nodeOn(bench)];
  await Promise.all([
    a.set('replication.max', 5, 60_000),
    b.set('timing.repairGraceMs', '5m', 60_000),
    a.set('alerts.rules.cpu.enabled', 'off', 60_000),
    b.set('replication.max', '5', 60_000),
  ]);
  expect(await a.history()).toHaveLength(3);
  expect(a.config).toMatchObject({
    replication: { max: 5 },
    timing: { repairGraceMs: 300_000 },
    alerts: { rules: { cpu: { enabled: false } } },
  });
  expect(await a.unset('replication.max', 60_000)).toMatchObject({ value: 3, source: 'default' });
  expect((await b.history())[0]).toMatchObject({
    key: 'replication.max',
    value: null,
    previous: 5,
  });
});

test('a minimum above the maximum is refused, also through an unset', async () => {
  const node = nodeOn(createBench());
  await expect(node.set('replication.min', 4, 60_000)).rejects.toThrow('raise replication.max');
  await node.set('replication.max', 4, 60_000);
  await node.set('replication.min', 4, 60_000);
  await expect(node.unset('replication.max', 60_000)).rejects.toThrow('lower replication.min');
  expect(node.config.replication).toMatchObject({ min: 4, max: 4 });
});

test('what another release wrote is kept, and what is unreadable is ignored', async () => {
  const bench = createBench();
  const value = { values: { 'future.key': 1, 'replication.min': 'many' }, changes: 7, more: true };
  bench.run({ type: 'index.put', ...monitoringRowOf('settings'), value, expectedVersion: null });
  const node = nodeOn(bench);
  await node.set('timing.voterGraceMs', '2m', 60_000);
  expect(node.config.replication.min).toBe(2);
  expect(ask(bench.db, 'index.get', monitoringRowOf('settings'))).toMatchObject({
    value: { values: { 'future.key': 1, 'timing.voterGraceMs': 120_000 }, more: true },
  });
});

test('a silence replaces its predecessor, expires and can be ended', async () => {
  let nowMs = 0;
  const { silences } = nodeOn(createBench(), () => nowMs);
  const request = { rule: 'disk', node: 'b', durationMs: 1000, reason: '' } as const;
  const first = await silences.silence(request, 60_000);
  await silences.silence({ ...request, node: null }, 60_000);
  const longer = await silences.silence({ ...request, durationMs: 5000 }, 60_000);
  nowMs = 1000;
  expect(silences.list()).toEqual([longer]);
  await expect(silences.unsilence(first.id, 60_000)).rejects.toMatchObject({ code: 'not-found' });
  await expect(silences.silence({ ...request, node: 'x' }, 60_000)).rejects.toThrow('No member');
  await silences.unsilence(longer.id, 60_000);
  expect(silences.list()).toEqual([]);
});
