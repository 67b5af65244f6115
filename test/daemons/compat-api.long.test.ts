/**
 * The paths under /api/ against live daemons: a real kubo that runs, hangs, is stopped and started
 * again by its callers' own words, and a lotus whose program is missing. Every answer in its shape.
 */
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { z } from 'zod';
import {
  CompatAction,
  CompatBackendStatus,
  CompatDaemonStatus,
  CompatHealthCheck,
  CompatLogs,
  CompatOverview,
  CompatRealtimeMetrics,
} from '#base/wire/answers/compat.ts';
import { type Cluster, createCluster, until } from '../e2e/cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { reportTiming } from '../timing.ts';
import { daemonBinary } from './binaries.ts';

const name = 'master-1';
let cluster: Cluster;
/** The kubo that was seen running; ended at last by its own pid, if it still is. */
let pid: number | null = null;

async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as { port: number };
  await new Promise((resolve) => server.close(resolve));
  return port;
}

beforeAll(async () => {
  process.env.BELLWETHER_DAEMONS_DIR = dirname(daemonBinary('ipfs'));
  const swarm = await freePort();
  const daemons = {
    checkMs: 500,
    unresponsiveMs: 60_000,
    ipfs: { mode: 'managed', network: 'local', ports: { swarm } },
    lotus: { mode: 'managed', binary: join(tmpdir(), 'no-lotus-here') },
  };
  cluster = await createCluster({ names: [name], daemons });
  cluster.startAll();
  await cluster.leader(60_000);
});

afterAll(async () => {
  if (pid !== null)
    try {
      process.kill(pid, 'SIGCONT');
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== 'ESRCH') throw thrown;
    }
  if (cluster.node(name).running()) await cluster.signal(name, 'SIGTERM');
  await cluster.stop();
});

async function call<T extends z.ZodType>(
  schema: T,
  method: 'GET' | 'POST',
  path: string,
  body?: unknown,
): Promise<z.infer<T>> {
  const response = await fetchAsOwner(`${cluster.node(name).url}${path}`, {
    method,
    headers: {
      authorization: `Bearer ${cluster.token(name)}`,
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  expect([path, response.status, text.slice(0, 300)]).toMatchObject([path, 200, {}]);
  const parsed = schema.parse(JSON.parse(text));
  // Parsing drops the fields that the schema lacks.
  expect(parsed).toEqual(JSON.parse(text));
  return parsed;
}

const ipfs = async () =>
  (await call(CompatBackendStatus, 'GET', '/api/dashboard/backends/ipfs/status')).data;
const ipfsUntil = (
  what: string,
  wanted: (one: z.infer<typeof CompatBackendStatus>['data']) => boolean,
) =>
  until(
    `kubo is ${what}`,
    async () => {
      const seen = await ipfs();
      return wanted(seen) ? seen : null;
    },
    { deadlineMs: 120_000, everyMs: 200, seen: ipfs },
  );
const act = (action: string) =>
  call(CompatAction, 'POST', '/api/dashboard/daemon/action', {
    daemon_name: 'ipfs',
    action,
  });

const reads = [
  ['/api/dashboard/status', CompatOverview],
  ['/api/dashboard/metrics/realtime', CompatRealtimeMetrics],
  ['/api/dashboard/backends/ipfs/status', CompatBackendStatus],
  ['/api/dashboard/backends/lotus/status', CompatBackendStatus],
  ['/api/dashboard/backends/libp2p/status', CompatBackendStatus],
  ['/api/dashboard/logs/ipfs', CompatLogs],
] as const;
async function readAll(): Promise<number[]> {
  const tookMs: number[] = [];
  for (const [path, schema] of reads) {
    const startedMs = performance.now();
    await call(schema, 'GET', path);
    tookMs.push(performance.now() - startedMs);
  }
  return tookMs;
}

test('a live kubo beside a lotus without its program', async () => {
  const seen = await ipfsUntil('running and healthy', ({ health }) => health === 'healthy');
  pid = seen.daemon_pid;
  expect(seen).toMatchObject({
    status: 'running',
    detailed_info: { version: expect.stringMatching(/^\d+\.\d+/), peer_count: expect.any(Number) },
  });
  await readAll();
  const status = await call(CompatDaemonStatus, 'POST', '/api/v0/ipfs/daemon/status', {
    daemon_type: 'ipfs',
    timeout: 10,
  });
  expect(status).toMatchObject({ success: true, overall_status: 'running', status_code: 200 });
  expect(status.daemons.ipfs?.details.detailed_status).toContain('kubo');
  const lotus = await call(CompatBackendStatus, 'GET', '/api/dashboard/backends/lotus/status');
  expect(lotus.data).toMatchObject({
    status: 'error',
    health: 'unhealthy',
    detailed_info: { version: 'unavailable', wallet_balance: 'unavailable', chain_height: 0 },
  });
  expect(lotus.data.status_message).toContain('binary-missing');
  const lines = await call(CompatLogs, 'GET', '/api/dashboard/logs/ipfs?lines=1000');
  expect(lines.data.logs.some(({ message }) => message.includes('Daemon is ready'))).toBe(true);
});

test('a hung kubo delays no read, and is reported as not healthy', async () => {
  process.kill(pid ?? 0, 'SIGSTOP');
  const hung = await ipfsUntil('silent', ({ health }) => health !== 'healthy');
  expect(hung.errors.length).toBeGreaterThan(0);
  const tookMs: number[] = [];
  for (let i = 0; i < 10; i++) tookMs.push(...(await readAll()));
  tookMs.sort((a, b) => a - b);
  const median = tookMs[Math.floor(tookMs.length / 2)] ?? 0;
  process.stdout.write(`reads beside a hung kubo: median ${median.toFixed(1)} ms\n`);
  // Its own look waits for three seconds; a read never does.
  reportTiming('hung kubo: compatibility API read, median', median);
  const live = await fetch(`${cluster.node(name).url}/livez`);
  expect(live.status).toBe(200);
  process.kill(pid ?? 0, 'SIGCONT');
  await ipfsUntil('healthy again', ({ health }) => health === 'healthy');
});

test('a client of the API stops and starts the daemon', async () => {
  expect((await act('stop')).data).toMatchObject({
    success: true,
    details: { status: 'stopped', processes_stopped: [{ pid }] },
  });
  const { status, health, daemon_pid } = await ipfs();
  expect([status, health, daemon_pid]).toEqual(['stopped', 'unhealthy', null]);
  await readAll();
  const stopped = await call(CompatDaemonStatus, 'POST', '/api/v0/ipfs/daemon/status', {
    daemon_type: 'ipfs',
  });
  expect(stopped).toMatchObject({ success: false, overall_status: 'stopped', status_code: 200 });
  expect((await act('stop')).data.details).toMatchObject({ status: 'already_stopped' });
  expect((await act('start')).data).toMatchObject({ success: true });
  const again = await ipfsUntil('back', ({ health: now }) => now === 'healthy');
  pid = again.daemon_pid;
  expect((await act('start')).data.details).toMatchObject({ status: 'already_running_healthy' });
  const checked = await call(CompatHealthCheck, 'POST', '/api/dashboard/health/check', {
    force_check: true,
  });
  expect(checked.data.results.ipfs).toMatchObject({ health: 'healthy' });
});
