/** Two agents with Debian's Prometheus and Alertmanager, and a collector for their traces. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { debianProgram } from '../debian-programs.ts';
import { serve } from '../http-server.ts';
import { needs } from '../machine.ts';
import { freePorts, getJson } from './cluster.ts';
import { eventually, startWatchedCluster } from './monitoring.ts';
import { startAlertmanager, startServer } from './monitoring-tools.ts';
import { addFile, copiesWhere } from './pins.ts';

const shipped = (path: string): string => join(import.meta.dirname, '../../config', path);

interface Span {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
}

async function startCollector(): Promise<{ url: string; spans: Span[] }> {
  const spans: Span[] = [];
  const { url, close } = await serve(async (request, response) => {
    const body = (await json(request)) as { resourceSpans: { scopeSpans: { spans: Span[] }[] }[] };
    const sent = body.resourceSpans.flatMap((one) => one.scopeSpans).flatMap((one) => one.spans);
    if (request.url === '/v1/traces') spans.push(...sent);
    response.end('{}');
  });
  onTestFinished(close);
  return { url, spans };
}

test('the shipped rules and dashboard work, and alerts and traces arrive', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  const promtool = await debianProgram('prometheus', 'promtool');
  const [prometheus, alertmanager] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const collector = await startCollector();
  const it = await startWatchedCluster({
    names: ['master-1', 'worker-1'],
    configOf: () => ({
      alerts: { receivers: [{ type: 'alertmanager', url: `http://${alertmanager}` }] },
      tracing: { endpoint: collector.url },
    }),
  });
  const fileWith = (name: string, content: object): string => {
    writeFileSync(join(it.dir, name), JSON.stringify(content));
    return join(it.dir, name);
  };
  const config = parse(readFileSync(shipped('prometheus/prometheus.yml'), 'utf8'));
  config.global = { scrape_interval: '1s', evaluation_interval: '1s' };
  config.rule_files = [shipped('prometheus/alerts.yml')];
  config.scrape_configs[0].static_configs[0].targets = it.nodes.map(({ url }) => new URL(url).host);
  await startServer('prometheus', [
    `--config.file=${fileWith('prometheus.yml', config)}`,
    `--storage.tsdb.path=${join(it.dir, 'prometheus')}`,
    `--web.listen-address=${prometheus}`,
  ]);
  await startAlertmanager(it.dir, `${alertmanager}`);

  await copiesWhere(it, await addFile(it, 'master-1', 2, 2), 'two', (on) => on.length === 2);
  const traceId = 'ab'.repeat(16);
  const headers = { traceparent: `00-${traceId}-${'cd'.repeat(8)}-01` };
  const metrics = await (await fetch(`${it.node('master-1').url}/metrics`, { headers })).text();
  await execa(promtool, ['check', 'metrics'], { input: metrics });
  await execa(promtool, ['check', 'config', shipped('prometheus/prometheus.yml')]);

  const diskAlerts = () => getJson(`http://${alertmanager}/api/v2/alerts?filter=alertname="disk"`);
  await it.set('alerts.rules.disk.forMs', 0);
  await it.set('alerts.rules.disk.threshold', 0);
  const firing = { labels: { severity: 'warning' }, status: { state: 'active' } };
  await eventually(diskAlerts, [firing, firing]);
  await it.set('alerts.rules.disk.enabled', false);
  await eventually(diskAlerts, []);

  const { panels } = JSON.parse(readFileSync(shipped('grafana/bellwether.json'), 'utf8')) as {
    panels: { targets: { expr: string }[] }[];
  };
  const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
  expect(queries.length).toBeGreaterThan(20);
  const hasData = async (query: string): Promise<boolean> => {
    const url = `http://${prometheus}/api/v1/query?${new URLSearchParams({ query })}`;
    return ((await getJson<{ data: { result: [] } }>(url))?.data.result.length ?? 0) > 0;
  };
  await eventually(async () => {
    const found = await Promise.all(queries.map(hasData));
    return queries.filter((_, i) => !found[i]);
  }, []);
  await eventually(
    async () => [await hasData('ALERTS{alertname="BellwetherNoFailureTolerance"}')],
    [true],
  );

  // A misspelt metric in a rule would never fire.
  const rules = readFileSync(shipped('prometheus/alerts.yml'), 'utf8');
  const used = new Set(rules.match(/\bbellwether_\w+/g));
  expect([...used].filter((name) => !metrics.includes(`# TYPE ${name} `))).toEqual([]);

  await it.signal('worker-1', 'SIGTERM');
  await it.signal('master-1', 'SIGTERM');
  const { spans } = collector;
  const upload = spans.find(({ name }) => name === 'POST /v1/content');
  expect(spans.find(({ parentSpanId }) => parentSpanId === upload?.spanId)?.name).toMatch(
    /^write /,
  );
  expect(spans.filter((span) => span.traceId === traceId)).toMatchObject([
    { name: 'GET /metrics' },
  ]);
  expect(spans.filter(({ name }) => name === 'pin fetch')).toHaveLength(1);
});
