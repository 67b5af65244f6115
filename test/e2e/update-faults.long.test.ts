/** Bad sources, broken releases and kills. After each of them the agent runs the old version. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { needs } from '../machine.ts';
import { type Cluster, type ClusterOptions, createCluster, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { nodeBinary } from './program.ts';
import {
  agentAfter,
  configure,
  packRelease,
  runningOn,
  sourceOf,
  update,
  updateEvents,
  writePackage,
} from './releases.ts';

vi.setConfig({ testTimeout: 300_000 });

const name = 'master-1';
const deadline = { deadlineMs: 60_000 };
const saying = (exit: number, text: string) => ({ exit, detail: expect.stringContaining(text) });
const hangs = 'process.on("SIGTERM", () => {}); for (;;);';

async function startOne(more: Partial<ClusterOptions> = {}): Promise<Cluster> {
  const configOf = () => ({ index: { enabled: false } });
  const cluster = await createCluster({ names: [name], configOf, ...more });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  return cluster;
}

async function restart(cluster: Cluster): Promise<void> {
  await cluster.signal(name, 'SIGKILL');
  cluster.start(name);
  await cluster.leader();
}

const typesOf = async (cluster: Cluster): Promise<string[]> =>
  (await updateEvents(cluster, name)).map(({ type }) => type);

/** The pid of the release on trial. */
function trialOf(cluster: Cluster): Promise<number> {
  const file = join(cluster.node(name).data, 'update/state.json');
  const pid = () => existsSync(file) && JSON.parse(readFileSync(file, 'utf8')).attempt?.child?.pid;
  return until('a trial runs', () => pid() || null, deadline);
}

function startUpdate(cluster: Cluster) {
  const words = [cluster.program, 'update', '--data', cluster.node(name).data];
  const command = spawn(nodeBinary(), words, { stdio: 'ignore' });
  onTestFinished(() => void command.kill('SIGKILL'));
  return () => Promise.all([once(command, 'exit'), command.kill('SIGKILL')]);
}

test('a bad source is named, and the agent is not restarted', async () => {
  const cluster = await startOne();
  const good = packRelease(cluster, '9.1.0', agentAfter(cluster));
  const asked: unknown[] = [];
  const server = createServer(({ url }, response) => {
    asked.push(url);
    if (url === '/moved') response.writeHead(302, { location: '/good' }).end();
    else if (url === '/good') response.end(readFileSync(good.file));
    else if (url === '/slow') response.write('x');
    else if (url === '/cut') response.write('x', () => response.destroy());
    else response.writeHead(404).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const from = (source: object, ...flags: string[]) => {
    configure(cluster, { source });
    return update(cluster, name, ...flags);
  };
  const served = (path: string) => ({ ...good, file: `http://me:secret@${host}${path}` });
  const packed = (...words: string[]) => {
    const file = join(cluster.dir, 'odd.tgz');
    execFileSync('tar', ['-C', dirname(good.file), '-czPf', file, ...words]);
    return sourceOf(file);
  };

  expect(await update(cluster, name)).toMatchObject(saying(2, 'update.source is not set'));
  expect(await from({ ...good, sha256: '0'.repeat(64) })).toMatchObject(saying(1, good.sha256));
  expect(await from(served('/gone'))).toMatchObject(
    saying(1, `***@${host}/gone can't be fetched: the server answers HTTP 404`),
  );
  expect(await from(served('/cut'))).toMatchObject(saying(1, "/cut can't be fetched"));
  expect(await from(sourceOf(cluster.program))).toMatchObject(saying(1, 'npm pack'));
  expect(await from(packed('package/package.json'))).toMatchObject(saying(1, 'it lacks'));
  const outside = packed('--transform=s,^,../,', 'package');
  expect(await from(outside)).toMatchObject(saying(1, "without '..'"));
  const later = packRelease(cluster, '9.2.0', '', (dist) => {
    const manifest = { name: 'bellwether', version: '9.2.0', engines: { node: '>=99.1.0' } };
    writeFileSync(join(dist, '../package.json'), JSON.stringify(manifest));
  });
  expect(await from(later)).toMatchObject(saying(1, 'it needs Node 99.1.0 or later'));
  symlinkSync(cluster.dir, join(dirname(good.file), 'package/link'));
  expect(await from(packed('package'))).toMatchObject(saying(1, 'symlink'));

  configure(cluster, { source: served('/slow') });
  const kill = startUpdate(cluster);
  await expect.poll(() => asked, { timeout: 60_000 }).toContain('/slow');
  expect(await update(cluster, name)).toMatchObject(saying(9, 'another update'));
  await kill();
  expect(await from(served('/moved'), '--check')).toMatchObject({ exit: 0, result: 'available' });
  expect(await from(served('/moved'), '--dry-run')).toMatchObject(saying(0, 'to 9.1.0'));
  expect(readdirSync(join(cluster.node(name).data, 'update/releases'))).toEqual([]);
  server.close().closeAllConnections();
  expect(await from(served('/good'))).toMatchObject(saying(1, 'ECONNREFUSED'));

  await runCommand(cluster.program, ['pause', '--data', cluster.node(name).data]);
  expect(await from(good)).toMatchObject(saying(9, 'paused'));
  expect(await typesOf(cluster)).toEqual(Array(9).fill('update-failed'));
  await cluster.signal(name, 'SIGTERM');
  expect(await from(good)).toMatchObject(saying(8, 'does not answer'));
});

test('a full disk is refused before it is filled', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  const cluster = await startOne({ diskMegabytes: 120 });
  configure(cluster, { source: packRelease(cluster, '9.1.0', agentAfter(cluster)) });
  const node = cluster.node(name);
  const user = process.getuid?.() === 0 ? [] : ['--user', '--preserve-credentials'];
  const inside = ['--target', String(node.pid()), '--mount', ...user];
  const words = [nodeBinary(), cluster.program, 'update', '--data', node.data];
  const { status, stderr } = spawnSync('nsenter', [...inside, ...words], { encoding: 'utf8' });
  expect([status, stderr]).toEqual([1, expect.stringContaining('is too full')]);
  expect(await typesOf(cluster)).toEqual(['update-failed']);
});

test('a release that hangs or is never ready is rejected, until it is retried', async () => {
  const cluster = await startOne();
  configure(cluster, { source: packRelease(cluster, '9.1.0', hangs), readyMs: 1000 });
  const kill = startUpdate(cluster);
  await trialOf(cluster);
  await kill();
  const rolledBack = ['stopping', 'update-rolled-back'];
  await expect.poll(() => typesOf(cluster), { timeout: 60_000 }).toEqual(rolledBack);

  const cured = join(cluster.dir, 'cured');
  const unready = `
    if (!process.getBuiltinModule('fs').existsSync(${JSON.stringify(cured)})) {
      process.getBuiltinModule('http')
        .createServer((_, out) =>
          out
            .writeHead(503, { 'content-type': 'application/json' })
            .end('{"ready":false,"unmet":["joined"]}'),
        )
        .listen(${new URL(cluster.node(name).url).port}, '127.0.0.1');
      await new Promise(() => {});
    }`;
  const source = packRelease(cluster, '9.2.0', agentAfter(cluster, unready));
  configure(cluster, { source, readyMs: 4000 });
  expect(await update(cluster, name)).toMatchObject(saying(4, '/readyz lacks joined'));
  writeFileSync(cured, '');
  configure(cluster, { source });
  expect(await update(cluster, name)).toMatchObject(saying(4, '--retry'));
  expect(await update(cluster, name, '--retry')).toMatchObject({ exit: 0, result: 'updated' });
});

test('an agent that is killed during a trial starts as the old version', async () => {
  const cluster = await startOne();
  const holdsFolder = agentAfter(cluster, 'process.stdin.on = () => {};');
  const source = packRelease(cluster, '9.1.0', holdsFolder);
  configure(cluster, { source, settleMs: 600_000 });
  const ended = update(cluster, name);
  await trialOf(cluster);
  await until(
    'it answers',
    async () => (await runningOn(cluster, name))?.release ?? null,
    deadline,
  );
  await restart(cluster);
  expect(await ended).toMatchObject(saying(1, 'interrupted'));
  expect(await runningOn(cluster, name)).toMatchObject({ release: null });
  configure(cluster, { source });
  expect(await update(cluster, name)).toMatchObject({ exit: 0, result: 'updated' });
});

test('each commit is a release, few are kept, and an installation by hand wins', async () => {
  const cluster = await startOne();
  const repository = join(cluster.dir, 'a repository; $(x)');
  writePackage(cluster, repository, '9.1.0', agentAfter(cluster));
  const user = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  const git = (...words: string[]): string =>
    execFileSync('git', ['-C', repository, ...user, ...words], { encoding: 'utf8' }).trim();
  git('init', '--quiet', '--initial-branch=stable');
  git('add', '.');
  configure(cluster, { source: { git: repository, ref: 'none' } });
  expect(await update(cluster, name)).toMatchObject(saying(1, "no branch or tag 'none'"));
  const commits: string[] = [];
  for (const kind of ['branch', 'tag', 'commit'] as const) {
    git('commit', '--quiet', '--allow-empty', '-m', kind);
    git('tag', '--force', '--annotate', '-m', kind, 'v9');
    const commit = git('rev-parse', 'HEAD');
    commits.push(commit);
    const ref = { branch: 'stable', tag: 'v9', commit }[kind];
    configure(cluster, { source: { git: `git+file://${encodeURI(repository)}`, ref } });
    expect(await update(cluster, name)).toMatchObject({ result: 'updated', release: commit });
  }
  expect(await update(cluster, name)).toMatchObject({ result: 'up-to-date' });

  utimesSync(cluster.program, new Date(), new Date());
  await restart(cluster);
  expect(await runningOn(cluster, name)).toMatchObject({ release: null });
  expect(await update(cluster, name)).toMatchObject({ exit: 0, result: 'skipped' });
  const older = packRelease(cluster, '0.0.9', agentAfter(cluster));
  configure(cluster, { source: older });
  expect(await update(cluster, name)).toMatchObject(saying(0, 'is older than'));
  const kept = readdirSync(join(cluster.node(name).data, 'update/releases'));
  expect(kept.sort()).toEqual([commits[1], older.sha256].sort());
});
