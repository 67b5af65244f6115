/** Three voters, of which one starts with a wrong clock that is corrected later. */
import { globSync, mkdtempSync, renameSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { type Cluster, createCluster, freePorts, getJson } from './cluster.ts';
import { runCommand } from './command.ts';

const names = ['master-1', 'worker-1', 'worker-2'];
const patiently = { timeout: 60_000, interval: 250 };
const dir = mkdtempSync(join(tmpdir(), 'bellwether-clocks-'));
let cluster: Cluster;

const status = (name: string) => getJson<Status>(`${cluster.node(name).url}/status`);
const texts = async (name: string) => (await status(name))?.incidents.map(({ text }) => text);

function setClock(name: string, offset: string): void {
  writeFileSync(join(dir, 'next.clock'), offset);
  renameSync(join(dir, 'next.clock'), join(dir, `${name}.clock`));
}

async function restartAt(name: string, offset: string): Promise<void> {
  await cluster.signal(name, 'SIGTERM');
  setClock(name, offset);
  cluster.start(name);
}

async function expectSound(): Promise<void> {
  for (const name of names) await expect.poll(() => texts(name), patiently).toEqual([]);
  await cluster.voters(3);
}

beforeAll(async () => {
  const ports = await freePorts(2 * names.length);
  const places = names.map((name, at) => ({
    host: '127.0.0.1',
    httpPort: ports[2 * at] ?? 0,
    meshPort: ports[2 * at + 1] ?? 0,
    data: join(dir, name),
    env: {
      LD_PRELOAD: globSync('/usr/lib/*/faketime/libfaketimeMT.so.1').join(),
      FAKETIME_TIMESTAMP_FILE: join(dir, `${name}.clock`),
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      NO_FAKE_STAT: '1',
    },
  }));
  for (const name of names) setClock(name, '+0');
  cluster = await createCluster({ names, dir, places });
  cluster.startAll();
  await cluster.voters(3);
});
afterAll(() => cluster.stop());

test('a voter that is weeks behind is named by both sides, and does not count', async () => {
  await restartAt('worker-2', '-21d');
  const behind = 'The clock of worker-2 is 21 days behind';
  await expect
    .poll(() => texts('master-1'), patiently)
    .toEqual([expect.stringContaining(`${behind} that of master-1.`)]);
  expect((await status('master-1'))?.election.failureTolerance).toBe(0);
  await expect
    .poll(() => texts('worker-2'), patiently)
    .toEqual([expect.stringContaining(`${behind} those of most voters.`)]);
  const { out } = await runCommand(cluster.program, ['doctor', '--data', join(dir, 'worker-2')]);
  expect(out).toContain(behind);
  expect(out).not.toMatch(/bring back|forget/);
  setClock('worker-2', '+0');
  await expectSound();
});

test('a clock that jumps by minutes is a warning, and its node still counts', async () => {
  setClock('worker-1', '+10m');
  await expect
    .poll(async () => (await status('master-1'))?.incidents, patiently)
    .toMatchObject([{ code: 'clock-wrong', severity: 'warning', nodes: ['worker-1'] }]);
  await cluster.voters(3);
  setClock('worker-1', '+0');
  await expectSound();
});

const serial = async () => (await status('master-1'))?.trust.certificate.serial;

test('a master that starts years ahead keeps its certificate', async () => {
  const before = await serial();
  await restartAt('master-1', '+730d');
  await expect
    .poll(() => texts('master-1'), patiently)
    .toContainEqual(expect.stringContaining('master-1 is 730 days ahead of those of most voters'));
  setClock('master-1', '+0');
  await expectSound();
  expect(await serial()).toBe(before);
});

test('a master that started alone replaces its certificate once the others have its time', async () => {
  const before = await serial();
  for (const name of names.slice(1)) await cluster.signal(name, 'SIGTERM');
  await restartAt('master-1', '+730d');
  await expect.poll(async () => ((await serial()) ?? before) !== before, patiently).toBe(true);
  setClock('master-1', '+0');
  await expect
    .poll(() => texts('master-1'), patiently)
    .toContainEqual(expect.stringContaining('The certificate of master-1 begins only in 72'));
  cluster.startAll();
  await expectSound();
  const words = ['add', import.meta.filename, '--min', '3', '--max', '3', '--wait', '30s'];
  const added = await runCommand(cluster.program, [...words, '--data', join(dir, 'master-1')]);
  expect(added).toMatchObject({ exit: 0 });
});
