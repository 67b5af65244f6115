import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createLiveConfig, parseClusterSetting } from '#cluster/config/cluster-settings.ts';
import { type Config, loadConfig } from '#cluster/config/config.ts';
import { settingsOf } from '#cluster/config/setting-list.ts';

function load(yaml: string, env = {}, flags = {}): Config {
  const data = mkdtempSync(join(tmpdir(), 'bellwether-settings-'));
  const file = join(data, 'config.yaml');
  writeFileSync(file, yaml);
  try {
    return loadConfig({ file, env, flags: { role: 'worker', data, ...flags } });
  } finally {
    rmSync(data, { recursive: true });
  }
}

test.each([
  ['timing.repairGraceMs', '1h30m', 5_400_000],
  ['replication.repairBytesPerSecond', '50MB', 50e6],
  ['replication.min', ' 3 ', 3],
  ['alerts.rules.disk.threshold', '85.5', 85.5],
  ['alerts.rules.disk.forMs', 0, 0],
  ['alerts.rules.disk.enabled', 'no', false],
  ['alerts.rules.disk.severity', 'Critical', 'critical'],
])('%s takes %j', (key, given, value) => {
  expect(parseClusterSetting(key, given)).toBe(value);
});

test.each([
  ['timing.repairGraceMs', '30', 'must be at least 1000 (milliseconds, or a duration'],
  ['timing.voterGraceMs', 'soon', 'must be a whole number'],
  ['replication.min', 0, 'must be a number of copies, 1 to 100; got 0'],
  ['replication.max', 2.5, 'must be a number of copies'],
  ['replication.max', '', 'must be a number of copies'],
  ['alerts.rules.disk.threshold', 101, 'must be 0 to 100 (percent)'],
  ['alerts.rules.disk.severity', 'loud', 'must be one of info, warning, critical'],
  ['alerts.rules.member-failed.threshold', 1, 'no such setting; this rule has enabled, severity'],
  ['alerts.rules.disc.threshold', 1, 'no such rule; there are no-leader'],
  ['timing.leaseMs', 900, "it is set in each node's own configuration"],
  ['timing', 1, 'no such setting'],
  ['__proto__.min', 1, 'no such setting'],
])('%s refuses %j', (key, given, why) => {
  expect(() => parseClusterSetting(key, given)).toThrow(`${key}: ${why}`);
});

test("a node's own value overrides the cluster's, and a preset does not", () => {
  const own = 'timing: {preset: wan, voterGraceMs: 5s}\nreplication: {max: 3}';
  const { config, apply } = createLiveConfig(load(own, { BELLWETHER_MCP_PORT: '1' }, { rank: 2 }));
  const { timing } = config;
  const shared = {
    'timing.voterGraceMs': 9000,
    'timing.repairGraceMs': 7000,
    'replication.min': 4,
  };
  apply(shared);
  expect(timing).toMatchObject({ voterGraceMs: 5000, repairGraceMs: 7000 });
  expect(config.replication).toMatchObject({ min: 3, max: 3 });
  const listed = Object.fromEntries(settingsOf(config, shared).map((one) => [one.key, one]));
  expect(listed).toMatchObject({
    'timing.voterGraceMs': { value: 5000, unit: 'ms', source: 'file', clusterValue: 9000 },
    'timing.repairGraceMs': { source: 'cluster', clusterWide: true },
    'mcp.port': { source: 'environment', clusterWide: false },
    'mcp.enabled': { source: 'default' },
    rank: { source: 'flag' },
  });
  apply({});
  expect(timing.repairGraceMs).toBe(1_800_000);
});

test('every setting is described, and no secret is listed', () => {
  const config = load(`
    alerts:
      receivers:
        - { type: slack, url: "https://hooks.example/services/SECRET" }
        - { type: email, url: "smtp://me:SECRET@mail.example", from: a@b, to: "c@d, e@f" }
    tracing: { endpoint: "https://me:SECRET@otel.example/?key=SECRET" }
    daemons:
      ipfs_cluster_service: { mode: "off", settings: { CLUSTER_SECRET: SECRET } }`);
  const settings = settingsOf(config, {});
  expect(settings.filter(({ description }) => description === '')).toEqual([]);
  expect(JSON.stringify(settings.map(({ value }) => value))).not.toContain('SECRET');
  expect(config.alerts.receivers[1]?.to).toEqual(['c@d', 'e@f']);
});

test.each([
  ['receivers: [{type: pager, url: x}]', 'alerts.receivers.0.type (in '],
  ['receivers: [{type: webhook, url: "ftp://SECRET"}]', 'alerts.receivers.0.url: must be a URL'],
  ['receivers: [{type: email, url: "smtp://a", from: a@b}]', 'alerts.receivers.0.to: type email'],
  ['receivers: [{type: slack, url: "http://a", uri: b}]', 'no such setting; there are type, url'],
  ['rules: {disk: {threshold: 120}}', 'alerts.rules.disk.threshold (in '],
  ['rules: {disc: {}}', 'no such setting; there are no-leader, member-failed'],
])('a file with %s is refused', (yaml, issue) => {
  expect(() => load(`alerts: {${yaml}}`)).toThrow(issue);
});
