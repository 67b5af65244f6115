/** Backups to a target on a cluster that is busy, their schedule, and disks that are too small. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Client, createClient } from '#api/client/index.ts';
import { withClusterSource } from '#cli/backup/cluster-source.ts';
import { installSchedule, removeSchedule } from '#cli/backup/schedule.ts';
import { makeSnapshot } from '#files/backup/make-snapshot.ts';
import { openOrInitRepository } from '#files/backup/repository.ts';
import { openTarget } from '#files/backup/targets/open-target.ts';
import { withWorkspace } from '#files/backup/workspace.ts';
import { bytesOf } from '../conformance/content.ts';
import { needs } from '../machine.ts';
import { createCluster } from './cluster.ts';
import { runCommand } from './command.ts';
import { nodeBinary } from './program.ts';
import { commandsOn, type Made, passphrase, writeTree } from './shared/backup-target.ts';
import { onSmallDisk } from './small-disk.ts';

const deadline = { timeout: 120_000, interval: 200 };
const cluster = await createCluster({
  names: ['master-1', 'worker-1', 'worker-2'],
  logLevel: 'info',
  configOf: () => ({ index: { enabled: false } }),
});
const { run, cli, json, keyFile, newFolder } = commandsOn(cluster);
const target = join(cluster.dir, 'target');
const large = { 'a.bin': bytesOf(1, 12_000_000), 'below/b.bin': bytesOf(2, 9_000_000) };
let client: Client;

beforeAll(async () => {
  cluster.startAll();
  await cluster.voters(3);
  client = createClient({ urls: cluster.node('master-1').url, token: cluster.token('master-1') });
});
afterAll(async () => {
  await client.close();
  await cluster.stop();
});

const putFile = (name: string, path: string, body: Uint8Array) =>
  client.putNameFile({ name, path, body, contentType: 'application/octet-stream' });

test('a snapshot has what is replaced or removed, and collected, before its blocks are read', async () => {
  await putFile('notes', 'a', bytesOf(3, 1000));
  const { cid } = await client.addContent({ name: 'one', body: bytesOf(4, 2_000_000), wait: true });
  await putFile('notes', 'b', bytesOf(5, 1000));
  const key = Buffer.from(passphrase);
  const owner = { passphrase: key, clusterId: (await client.getStatus()).cluster.id };
  const repository = await openOrInitRepository(await openTarget(newFolder(), {}), owner);
  const stored = async (): Promise<number> => {
    await client.collectGarbage();
    return (await client.getStatus()).replication?.bytesStored ?? Infinity;
  };
  let isRemoved = false;
  const { manifest } = await withWorkspace(null, (workspace) =>
    withClusterSource(client, key, (source) => {
      const readBlocks: typeof source.readBlocks = async function* (wanted) {
        if (!isRemoved) {
          isRemoved = true;
          await client.deleteName({ name: 'notes', confirmMany: true });
          await client.deletePin({ cid, confirmMany: true });
          expect(await stored()).toBeGreaterThan(2_000_000);
        }
        yield* source.readBlocks(wanted);
      };
      const how = { only: null, isNewGeneration: false, workspace, onBegin: () => () => undefined };
      return makeSnapshot(async () => repository, { ...source, readBlocks }, how);
    }),
  );
  expect(manifest).toMatchObject({ names: 1, pinsMissing: [] });
  await expect.poll(stored, deadline).toBe(0);
});

test('backups are complete while 16 clients edit a name and garbage is collected', async () => {
  await putFile('busy', 'first', bytesOf(6, 10));
  // The node that is backed up has no copy, so it fetches every block.
  await cli(
    'master-1',
    'pin',
    'add',
    '@busy',
    '--on',
    'worker-1,worker-2',
    '--min',
    '2',
    '--max',
    '2',
  );
  let isRunning = true;
  let edits = 0;
  const repeat = async (work: () => Promise<unknown>): Promise<void> => {
    while (isRunning) await work();
  };
  const load = Promise.all([
    repeat(() => client.collectGarbage()),
    ...Array.from({ length: 16 }, (_, i) =>
      repeat(() => putFile('busy', `d${i % 4}/f${i}`, bytesOf(++edits, 2000))),
    ),
  ]);
  try {
    for (let round = 0; round < 3; round++) {
      const before = edits;
      expect((await json<Made>('master-1', 'backup', '--to', target)).complete).toBe(true);
      expect(edits).toBeGreaterThan(before + 16);
    }
  } finally {
    isRunning = false;
    await load;
  }
  await cli('master-1', 'backup', 'verify', '--from', target);
});

test('a deleted name has its rule and its IPNS key again, and a pin its fields', async () => {
  await cli('master-1', 'name', 'set', 'busy', '@busy', '--public');
  const keyOf = async () => (await client.getName({ name: 'busy' })).ipns;
  await expect.poll(keyOf, deadline).not.toBeNull();
  const { ipns, cid: state } = await client.getName({ name: 'busy' });
  const { cid } = await client.addContent({ name: 'report', body: 'figures', min: 1, max: 2 });
  await client.putPin({ cid, body: { labels: { year: '2030' } } });
  await cli('master-1', 'backup', '--to', target);
  await cli('master-1', 'name', 'rm', 'busy', '--delete-key');
  await client.deletePin({ cid, confirmMany: true });
  await client.collectGarbage();

  const { out } = await cli(
    'master-1',
    'restore',
    '--from',
    target,
    '--only',
    '@busy',
    '--only',
    cid,
  );
  expect(out).toContain('was public, and is private');
  expect(await client.getName({ name: 'busy' })).toMatchObject({ ipns, cid: state, public: false });
  expect(await client.getPin({ cid: state })).toMatchObject({
    on: ['worker-1', 'worker-2'],
    expiresAt: null,
  });
  expect(await client.getPin({ cid })).toMatchObject({
    name: 'report',
    min: 1,
    max: 2,
    labels: { year: '2030' },
    expiresAt: null,
  });
  expect((await run('master-1', 'restore', '--from', target, '--only', '@busy/none')).exit).toBe(3);
  // The pin belongs to the name, and goes with it.
  const { unpinned } = await client.deleteName({ name: 'busy', confirmMany: true });
  expect(unpinned).toEqual([state]);
});

test('the job that `schedule` installs backs up, and the alert fires until it has', async () => {
  const folder = newFolder();
  writeTree(folder, large);
  await cli('master-1', 'sync', folder, 'large', '--min', '1', '--max', '1');
  const etc = newFolder();
  mkdirSync(join(etc, 'cron.d'), { recursive: true });
  const machine = {
    hasSystemd: false,
    etc,
    units: etc,
    systemctl: () => Promise.reject(new Error('no systemd')),
  };
  const io = {
    out: () => undefined,
    err: () => undefined,
    watched: false,
    env: { XDG_CACHE_HOME: etc },
  };
  const { data } = cluster.node('master-1');
  await removeSchedule({ data }, io, machine);
  const { value } = await installSchedule(
    { to: target, keyFile, data, only: ['@large'], limitRate: 50_000_000 },
    io,
    machine,
  );
  expect(readFileSync(join(etc, 'bellwether-nightly-backup.sh'), 'utf8')).toContain(target);

  const firing = async (): Promise<string[]> =>
    (await client.listAlerts()).alerts.flatMap((one) =>
      one.state === 'firing' && one.rule === 'backup-stale' ? one.detail : [],
    );
  await cli('master-1', 'config', 'set', 'alerts.rules.backup-stale.threshold', '0');
  await expect.poll(firing, deadline).toEqual([expect.stringContaining('no backup has completed')]);
  const words = (value as { command: string[] }).command.slice(2);
  const night = await runCommand(cluster.program, words, { env: io.env });
  expect(night, night.err).toMatchObject({
    exit: 0,
    out: expect.stringContaining('only 1 name and 1 pin'),
  });
  await expect
    .poll(firing, deadline)
    .toEqual([expect.stringContaining('the last complete backup')]);
  // Each node reads the record in its own next round.
  const status = async (): Promise<string> => (await cli('worker-1', 'status')).out;
  await expect.poll(status, deadline).toMatch(/^backup +less than a minute old/m);
  await removeSchedule({ data }, io, machine);
  await expect.poll(firing, deadline).toEqual([]);
});

/** Runs a command while `folder` is a disk of this size. */
function withSmallDisk(folder: string, megabytes: number, words: readonly string[]) {
  mkdirSync(folder);
  const [program = '', ...args] = onSmallDisk(folder, megabytes, [
    nodeBinary(),
    cluster.program,
    ...words,
    '--key-file',
    keyFile,
  ]);
  return spawnSync(program, args, {
    encoding: 'utf8',
    env: { ...process.env, XDG_CACHE_HOME: newFolder() },
  });
}

test('a full target and a small first node are named as such', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  const [small, first] = [newFolder(), newFolder()];
  const full = withSmallDisk(small, 4, [
    'backup',
    '--to',
    small,
    '--data',
    cluster.node('master-1').data,
  ]);
  expect(full).toMatchObject({ status: 1, stderr: expect.stringContaining('is full') });
  const restored = withSmallDisk(first, 300, ['restore', '--from', target, '--data', first]);
  expect(restored).toMatchObject({
    status: 9,
    stdout: expect.stringContaining('--missing'),
    stderr: expect.stringContaining('restored without it'),
  });
});

test('without a leader a snapshot is still made, and does not count', async () => {
  await Promise.all(['worker-1', 'worker-2'].map((name) => cluster.signal(name, 'SIGKILL')));
  await expect.poll(async () => (await client.getStatus()).mode, deadline).toBe('degraded');
  const { backup } = await client.getStatus();
  const made = await run('master-1', 'backup', '--to', target);
  expect(made, made.err).toMatchObject({
    exit: 9,
    out: expect.stringContaining(`is in ${target}`),
    err: expect.stringContaining('no leader could be asked'),
  });
  expect((await client.getStatus()).backup?.snapshot).toBe(backup?.snapshot);
});
