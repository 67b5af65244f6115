/** What a new user meets with one or two machines, on real agents. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { freePorts } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';

const program = join(import.meta.dirname, '../../dist/bellwether.mjs');
const deadline = { timeout: 60_000, interval: 200 };
const folder = mkdtempSync(join(tmpdir(), 'bellwether-first-'));
const [gatewayPort, ...ports] = (await freePorts(5)).map(String);
const config = join(folder, 'config.yaml');
writeFileSync(config, JSON.stringify({ gateway: { host: '127.0.0.1' }, mcp: { enabled: false } }));
const env = { XDG_CACHE_HOME: folder, BELLWETHER_INDEX_EMBEDDER: 'none' };
const stops: (() => Promise<unknown>)[] = [];

const on = (name: string, ...words: string[]) =>
  runCommand(program, [...words, '--data', join(folder, name)], { env });

function start(name: string, words: readonly string[]) {
  const hosts = ['--mesh-host', '127.0.0.1', '--config', config, '--data', join(folder, name)];
  const child = spawn(process.execPath, [program, ...words, ...hosts], {
    env: { ...process.env, ...env },
  });
  child.stdout.resume();
  child.stderr.resume();
  const closed = once(child, 'close');
  const stop = (signal: NodeJS.Signals = 'SIGTERM') => {
    child.kill(signal);
    return closed;
  };
  stops.push(stop);
  return stop;
}

const portFlags = (at: number) => [
  '--http-port',
  `${ports[at]}`,
  '--mesh-port',
  `${ports[at + 1]}`,
];
const leads = () => expect.poll(async () => (await on('m1', 'leader')).exit, deadline).toBe(0);

afterAll(async () => {
  await Promise.all(stops.map((stop) => stop()));
  rmSync(folder, { recursive: true, force: true });
});

test('one node is content with one copy, and its gateway outlives a restart and shows elsewhere', async () => {
  await on('m1', 'init', '--name', 'm1', '--rank', '4');
  const stop = start('m1', ['agent', ...portFlags(0), '--gateway-port', `${gatewayPort}`]);
  await leads();
  const site = join(folder, 'site');
  mkdirSync(site);
  writeFileSync(join(site, 'a.txt'), 'walrus');
  const synced = await on('m1', 'sync', site, 'site', '--public');
  expect(synced).toMatchObject({ exit: 0, out: expect.stringContaining('1 copy verified') });
  expect(await on('m1', 'sync', site, 'site', '--wait')).toMatchObject({ exit: 0 });
  const pin = jsonOf(await on('m1', 'pin', 'status', '@site', '--json'));
  expect(pin).toMatchObject({ min: 2, verified: 1 });
  expect((await on('m1', 'status')).out).not.toContain('fewer copies');

  await on('m1', 'pause');
  writeFileSync(join(folder, 'b.txt'), 'narwhal');
  await on('m1', 'add', join(folder, 'b.txt'), '--min', '1');
  const early = await on('m1', 'search', 'narwhal', '--json');
  expect(jsonOf(early)).toMatchObject({ hits: [], incomplete: true });
  expect(early.err).toMatch(/still being indexed.*--wait/);
  const waiting = on('m1', 'search', '--wait', 'narwhal', '--json');
  await on('m1', 'resume');
  expect(jsonOf(await waiting)).toMatchObject({ hits: [{ name: 'b.txt' }] });
  expect(jsonOf(await waiting)).not.toHaveProperty('incomplete');

  const label = `note=${'x'.repeat(200)}`;
  await on('m1', 'pin', 'add', 'b.txt', '--label', label);
  expect((await on('m1', 'usage')).out).toMatch(/^note=x+…x+ .{0,30}$/m);
  const backup = await on('m1', 'backup', join(folder, 'backup'), '--with-blocks', '--json');
  expect(jsonOf(backup)).toMatchObject({ pins: 2, pinsWithBlocks: 2 });

  await stop('SIGKILL');
  start('m1', ['agent']);
  await leads();
  const token = (await on('m1', 'token', 'create', '--role', 'worker')).out.trim();
  start('w1', ['join', token, '--name', 'w1', '--rank', '9', ...portFlags(2)]);
  const link = `http://127.0.0.1:${gatewayPort}/ipns/site/`;
  const ask = (...words: string[]) => on('w1', ...words, '--url', `http://127.0.0.1:${ports[2]}`);
  await expect.poll(async () => (await ask('public')).out, deadline).toContain(link);
  expect(await (await fetch(`${link}a.txt`)).text()).toBe('walrus');
  await expect
    .poll(async () => (await ask('share', '@site/a.txt')).out, deadline)
    .toContain(`:${gatewayPort}/`);
  // `init` and `join` have put their ranks into the certificates.
  expect(jsonOf(await ask('members', '--json'))).toMatchObject([
    { name: 'm1', rank: 3004 },
    { name: 'w1', rank: 2009 },
  ]);
});
