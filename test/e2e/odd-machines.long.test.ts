/** Agents on machines with a deleted folder, no inodes, no netlink, or new addresses. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { needs, withMounts } from '../machine.ts';
import { type ClusterOptions, createCluster, freePorts, getJson } from './cluster.ts';
import { runCommand } from './command.ts';
import { pathInside } from './small-disk.ts';

const mounts = 'mounts of its own for a process (unshare --mount)';
const deadline = { timeout: 60_000, interval: 200 };
const env = { BELLWETHER_INDEX_EMBEDDER: 'none' };

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-odd-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** A wrapper that runs the script, with the path as `$0`, before the agent. */
const after = (script: string, path: string) => ['sh', '-c', `${script} && exec "$@"`, path];

async function open(options: ClusterOptions) {
  const cluster = await createCluster({ env, ...options });
  onTestFinished(() => cluster.stop());
  const { url, data } = cluster.node('master-1');
  const run = (...words: string[]) =>
    runCommand(cluster.program, [...words, '--url', url, '--data', data]);
  return { cluster, run };
}

test('listings and backups work after the working folder is deleted', async () => {
  const folder = newFolder();
  const gone = join(folder, 'gone');
  mkdirSync(gone);
  const configOf = () => ({ index: { enabled: false } });
  const wrapper = after('cd "$0"', gone);
  const { cluster, run } = await open({ names: ['master-1'], wrapper, configOf });
  cluster.startAll();
  const readiness = async () => (await fetch(`${cluster.node('master-1').url}/readyz`)).status;
  await expect.poll(readiness, { timeout: 60_000 }).toBe(200);
  rmdirSync(gone);
  writeFileSync(join(folder, 'walrus'), 'walrus');
  expect(await run('add', join(folder, 'walrus'), '--min', '1')).toMatchObject({ exit: 0 });
  expect(await run('pin', 'ls')).toMatchObject({ exit: 0, out: expect.stringContaining('walrus') });
  expect(await run('backup', join(folder, 'backup'))).toMatchObject({ exit: 0 });
});

test('a disk without inodes is a health reason, and an add names them', async (context) => {
  needs(mounts, context);
  const dir = newFolder();
  const data = join(dir, 'master-1');
  const script =
    'mkdir "$0.disk" && mount -t tmpfs -o size=4g,nr_inodes=3000,mode=700 few "$0.disk" && ' +
    'cp -a "$0/." "$0.disk/" && mount --bind "$0.disk" "$0"';
  const wrapper = [...withMounts, ...after(script, data)];
  const { cluster } = await open({ names: ['master-1'], dir, wrapper });
  cluster.startAll();
  await cluster.leader();
  const { url, pid } = cluster.node('master-1');
  const inside = pathInside(pid() ?? 0, data);
  const ballast = join(inside, 'ballast');
  mkdirSync(ballast);
  expect(() => {
    for (let i = 0; i < 3000; i++) writeFileSync(join(ballast, String(i)), '');
  }).toThrow('ENOSPC');
  const status = async () => JSON.stringify(await getJson(`${url}/status`));
  await expect.poll(status, deadline).toContain('no inodes are free');

  writeFileSync(join(dir, 'file'), randomBytes(600_000));
  const words = ['add', join(dir, 'file'), '--min', '1', '--url', url];
  const add = () => runCommand(cluster.program, [...words, '--token-file', `${inside}/http.token`]);
  expect(await add()).toMatchObject({ exit: 1, err: expect.stringContaining('no inodes left') });
  rmSync(ballast, { recursive: true });
  await expect.poll(add, deadline).toMatchObject({ exit: 0 });
});

test('without netlink, doctor and an agent on all addresses name it', async () => {
  const refusal = `import os from 'node:os';
    os.networkInterfaces = () => { throw new Error('Unknown system error 97'); };`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(refusal)}`;
  const { cluster } = await open({ names: ['master-1'], env: { ...env, NODE_OPTIONS } });
  cluster.startAll();
  await cluster.leader();
  const run = (...words: string[]) =>
    runCommand(cluster.program, words, { env: { ...env, NODE_OPTIONS } });
  const { data } = cluster.node('master-1');
  expect(await run('status', '--data', data)).toMatchObject({ exit: 0 });
  expect((await run('doctor', '--data', data)).out).toContain('AF_NETLINK');
  await cluster.signal('master-1', 'SIGTERM');
  expect((await run('agent', '--data', data, '--mesh-host', '::')).err).toContain('AF_NETLINK');
});

test('agents that all move to new addresses behind one name elect a leader', async (context) => {
  needs(mounts, context);
  const dir = newFolder();
  const names = ['master-1', 'master-2', 'worker-1'];
  const [httpPort = 0, meshPort = 0] = await freePorts(2);
  const hostsIn = (network: number) => names.map((_, i) => `127.0.${network}.${i + 1}`);
  const placesIn = (network: number) =>
    hostsIn(network).map((host, i) => {
      // A resolver lists the machine's own address first.
      const lines = [host, ...hostsIn(network)].map((each) => `${each} agents.test\n`);
      const hosts = join(dir, `hosts-${i}`);
      writeFileSync(hosts, lines.join(''));
      const wrapper = [...withMounts, ...after('mount --bind "$0" /etc/hosts', hosts)];
      const own = { ...env, RESOLV_MULTI: 'on' };
      return { host, httpPort, meshPort, data: join(dir, names[i] ?? ''), wrapper, env: own };
    });
  const first = await createCluster({ names, dir, places: placesIn(1) });
  onTestFinished(() => first.stop());
  first.startAll();
  await first.voters(3);
  await Promise.all(names.map((name) => first.signal(name, 'SIGKILL')));

  const configOf = () => ({ peers: [`agents.test:${meshPort}`] });
  const moved = { places: placesIn(2), bare: names, seedHost: 'agents.test', configOf };
  const { cluster } = await open({ names, dir, program: first.program, ...moved });
  cluster.startAll();
  await cluster.voters(3);
  await expect.poll(() => cluster.leader(), { timeout: 60_000 }).toMatch(/^master/);
});
