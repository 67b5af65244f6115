/**
 * Agents and a small program in the place of kubo: what supervision does about every kind of
 * failure, with real processes and real signals. The same against the real kubo is in test/daemons/.
 */
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { needs } from '../machine.ts';
import { reportTiming } from '../timing.ts';
import { until } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';
import { createDaemonCluster, createReader, type DaemonCluster } from './daemon-cluster.ts';
import { nodeBinary } from './program.ts';

const name = 'leecher-1';
const coolDownMs = 8000;
const fakes = mkdtempSync(join(tmpdir(), 'bellwether-fakes-'));
const home = join(fakes, 'repo');
let cluster: DaemonCluster;

beforeAll(() => {
  const text = readFileSync(new URL('fakes/ipfs.txt', import.meta.url), 'utf8');
  writeFileSync(join(fakes, 'ipfs'), `#!${nodeBinary()}\n${text}`);
  chmodSync(join(fakes, 'ipfs'), 0o755);
});

async function startWith(more: Readonly<Record<string, unknown>> = {}): Promise<void> {
  cluster = await createDaemonCluster(['master-1', name], {
    coolDownMs,
    unresponsiveMs: 3000,
    ipfs: {
      mode: 'managed',
      binary: join(fakes, 'ipfs'),
      folder: home,
      auth: 'none',
      ports: { rpc: 35_001, gateway: 38_080, swarm: 34_001 },
      ...more,
    },
  });
  cluster.start(name);
}

afterAll(async () => {
  await cluster.stop();
  rmSync(fakes, { recursive: true, force: true });
});

const fault = (what: string): void => writeFileSync(join(home, 'fault'), what);
const running = () =>
  cluster.viewUntil('it runs and answers', name, ({ state, finding, checkError }) => {
    return state === 'running' && finding !== null && checkError === null;
  });
const starts = (): number => readFileSync(join(home, 'starts'), 'utf8').trim().split('\n').length;

test('a daemon runs and is reported although its agent never joins a cluster', async () => {
  await startWith();
  const view = await running();
  expect(view).toMatchObject({ title: 'kubo', mode: 'managed', desired: 'started', restarts: 0 });
  expect(view.finding).toMatchObject({ version: '0.0.1', ready: true });
  const config = JSON.parse(readFileSync(join(home, 'config'), 'utf8'));
  expect(config.Addresses.API).toBe(`/ip4/127.0.0.1/tcp/${view.ports.rpc}`);
  expect(config.Identity.PrivKey).toBe('secret');
});

test.each(['hang', 'garbage', 'error', 'cut'])(
  'an API that answers with %s: the reason is shown, reads and probes are answered',
  async (what) => {
    await running();
    const livez = createReader(`${cluster.node(name).url}/livez`);
    const page = createReader(`${cluster.node(name).url}/v1/daemons/ipfs`);
    fault(what);
    const wrong = await cluster.viewUntil('an error is shown', name, (v) => v.checkError !== null);
    expect(wrong.checkError).toMatch(/no answer|not JSON|broken inside|closed|terminated|hang up/);
    fault('');
    await running();
    const [probes, reads] = [await livez.stop(), await page.stop()];
    expect([probes.statuses, reads.statuses]).toEqual([[200], [200]]);
    reportTiming('faulty daemon: /livez, median', probes.medianMs);
    reportTiming('faulty daemon: status read, median', reads.medianMs);
  },
);

test('a start that fails again and again is a crash loop that is probed, and recovers', async () => {
  await cluster.act(name, 'POST', 'ipfs/stop');
  fault('exit-3');
  const { body } = await cluster.act(name, 'POST', 'ipfs/start', { timeoutMs: 1 });
  expect(body.state).not.toBe('running');
  const loop = await cluster.viewUntil('a crash loop', name, (v) => v.state === 'crash-loop');
  expect(loop.lastFailure).toMatchObject({ cause: 'exited' });
  expect(loop.lastFailure?.detail).toContain(
    'exit code 3; last output: Error: it does not want to',
  );
  const before = starts();
  fault('');
  await running();
  expect(starts()).toBe(before + 1);
});

test('a full disk is reported as the cause, and is not retried at once', async () => {
  await cluster.act(name, 'POST', 'ipfs/stop');
  fault('no-space');
  await cluster.act(name, 'POST', 'ipfs/start', { timeoutMs: 1 });
  const waiting = await cluster.viewUntil('it waits', name, (v) => v.state === 'cooling-down');
  expect(waiting.lastFailure).toMatchObject({ cause: 'disk-full' });
  expect(waiting.cooldownMsRemaining).toBeGreaterThan(coolDownMs / 2);
  fault('');
  await cluster.act(name, 'POST', 'ipfs/start', { force: true });
  await running();
});

test('a daemon that ignores its API and SIGTERM is killed', async () => {
  fault('deaf');
  await cluster.act(name, 'POST', 'ipfs/restart', { force: true });
  const { pid } = await running();
  const stopped = await cluster.act(name, 'POST', 'ipfs/stop');
  expect(stopped.body).toMatchObject({ state: 'stopped', pid: null });
  expect(() => process.kill(pid ?? 0, 0)).toThrow('ESRCH');
  fault('');
  await cluster.act(name, 'POST', 'ipfs/start');
  await running();
});

test('the commands show the daemon, follow its output and report its problems', async () => {
  const at = ['--url', cluster.node(name).url, '--token', cluster.token(name), '--json'];
  const run = (...args: string[]) => runCommand(cluster.program, [...args, ...at]);
  const list = jsonOf<{ type: string; mode: string }[]>(await run('daemon', 'ls'));
  expect(list.map(({ mode }) => mode)).toEqual(['managed', 'off', 'off', 'off']);
  const logs = jsonOf<{ lines: string[] }>(await run('daemon', 'logs', 'ipfs'));
  expect(logs.lines.at(-1)).toBe('Daemon is ready');
  expect((await run('daemon', 'heal', 'ipfs', 'off')).exit).toBe(0);
  expect(jsonOf(await run('daemon', 'status', 'ipfs'))).toMatchObject({ autoHeal: false });
  expect((await run('daemon', 'heal', 'ipfs', 'on')).exit).toBe(0);
  expect((await run('daemon', 'start', 'lotus')).exit).toBe(4);
  expect((await run('daemon', 'start', 'nothing')).exit).toBe(2);
  expect((await run('daemon', 'restart', 'ipfs')).exit).toBe(0);
  const unauthorized = await runCommand(cluster.program, [
    'daemon',
    'stop',
    'ipfs',
    '--url',
    cluster.node(name).url,
    '--token',
    'wrong',
  ]);
  expect(unauthorized.exit).toBe(6);
});

test('kill -9 of the agent: the next one takes over the same process; its stop ends it', async (context) => {
  needs('/proc', context);
  const before = await running();
  await cluster.signal(name, 'SIGKILL');
  cluster.start(name);
  const after = await running();
  expect([after.pid, after.adopted]).toEqual([before.pid, true]);
  await cluster.signal(name, 'SIGTERM');
  await until('its end', () => !alive(before.pid ?? 0) || null, { deadlineMs: 10_000 });
});

function alive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (thrown) {
    if (thrown instanceof Error && 'code' in thrown && thrown.code === 'ESRCH') return false;
    throw thrown;
  }
}
