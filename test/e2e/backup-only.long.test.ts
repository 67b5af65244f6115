/** What `restore --only` gives a name besides its content, and the job of `backup schedule`. */
import { mkdirSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Name, Pin } from '#api/client/index.ts';
import { installSchedule } from '#cli/backup/schedule.ts';
import { needs } from '../machine.ts';
import { createCluster, getJson, until } from './cluster.ts';
import { commandsOn, writeTree } from './shared/backup-target.ts';

const node = 'master-1';
const cluster = await createCluster({
  names: [node],
  configOf: () => ({ index: { enabled: false } }),
});
const { run, cli, json, keyFile, newFolder, startAlone, expectContent } = commandsOn(cluster);
const { url, data } = cluster.node(node);
const target = join(cluster.dir, 'target');
const from = ['restore', '--from', target, '--only'];
const tree = { 'a/b/c.txt': 'deep', 'top.txt': 'top' };
const nameOf = (name: string) => getJson<Name>(`${url}/v1/names/${name}`);
let ipns = '';

async function sync(name: string, files: Record<string, string>, ...flags: string[]) {
  const folder = newFolder();
  writeTree(folder, files);
  await cli(node, 'sync', folder, name, '--min', '1', ...flags);
}

beforeAll(async () => {
  await startAlone(node);
  await sync('site', { 'index.html': 'home' }, '--public');
  await sync('diary', { 'day.txt': 'private' });
  const folder = newFolder();
  writeTree(folder, tree);
  const policy = ['--min', '1', '--max', '1', '--on', node];
  const { cid } = await json<{ cid: string }>(node, 'add', folder, ...policy);
  await cli(node, 'name', 'set', 'ruled', cid, '--quota', '1MB', '--keep-for', '1d');
  await sync('full', { 'large.txt': 'x'.repeat(5000) });
  await cli(node, 'name', 'set', 'full', '--quota', '1kB');
  const keyOfSite = async () => (await nameOf('site'))?.ipns ?? null;
  ipns = await until('the name has a key', keyOfSite, { deadlineMs: 60_000 });
  await cli(node, 'backup', '--to', target);
});
afterAll(cluster.stop);

test('a name that is back without its key, as after an interruption, gets it', async () => {
  await cli(node, 'name', 'rm', 'site', '--delete-key');
  await sync('site', { 'index.html': 'home' });
  await cli(node, ...from, '@site');
  expect(await nameOf('site')).toMatchObject({ ipns, public: false });
});

test('a path of a deleted name brings back its copies, rule and limits', async () => {
  await cli(node, 'name', 'rm', 'ruled');
  await cli(node, ...from, '@ruled/a/b/c.txt');
  await expectContent(node, '@ruled', { 'a/b/c.txt': 'deep' });
  expect(await nameOf('ruled')).toMatchObject({ quotaBytes: 1_000_000, keepForMs: 86_400_000 });
  await cli(node, ...from, '@ruled/top.txt');
  await expectContent(node, '@ruled', tree);
  const pin = await getJson<Pin>(`${url}/v1/pins/${(await nameOf('ruled'))?.cid}`);
  expect(pin).toMatchObject({ min: 1, max: 1, on: [node] });
});

test('a name that was over its quota comes back with it', async () => {
  await cli(node, 'name', 'rm', 'full');
  await cli(node, ...from, '@full');
  expect(await nameOf('full')).toMatchObject({ quotaBytes: 1000 });
});

test('what was private goes into a name that is public now only with --yes', async () => {
  const harmless = { 'other.txt': 'harmless' };
  await sync('diary', harmless, '--public');
  for (const only of ['@diary', '@diary/day.txt'])
    expect(await run(node, ...from, only)).toMatchObject({
      exit: 4,
      err: expect.stringContaining('--yes confirms'),
    });
  await expectContent(node, '@diary', harmless);
  await cli(node, ...from, '@diary/day.txt', '--yes');
  await expectContent(node, '@diary', { ...harmless, 'day.txt': 'private' });
});

test('the nightly job fails at an empty mount point', async (context) => {
  needs("root's rights", context);
  const etc = newFolder();
  mkdirSync(etc);
  const systemctl = async () => ({ status: 0, stderr: '' });
  const io = { out: () => undefined, err: () => undefined, watched: false, env: { HOME: etc } };
  const machine = { hasSystemd: true, units: etc, etc, systemctl };
  const { value } = await installSchedule({ to: target, keyFile, data }, io, machine);
  const { command } = value as { command: string[] };
  const job = command.slice(command.indexOf('backup'));
  await cli(node, ...job);
  renameSync(target, newFolder());
  mkdirSync(target);
  expect(await run(node, ...job)).toMatchObject({
    exit: 9,
    err: expect.stringContaining('mount its disk'),
  });
  expect(readdirSync(target)).toEqual([]);
});
