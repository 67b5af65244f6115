/** A real kubo whose repository is away or damaged. */

import { existsSync, globSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { getJson } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { daemonsFolder } from './binaries.ts';
import { createDaemonCluster, type DaemonCluster } from './daemon-cluster.ts';

const name = 'master-1';
const patiently = { timeout: 60_000 };
let cluster: DaemonCluster;
let home: string;

const daemon = (...words: string[]) =>
  runCommand(cluster.program, ['daemon', ...words, '--data', cluster.node(name).data]);
const seenCodes = new Set<string>();

async function incidents(): Promise<Status['incidents'] | undefined> {
  const page = await getJson<Status>(`${cluster.node(name).url}/status`);
  for (const { code } of page?.incidents ?? []) seenCodes.add(code);
  return page?.incidents;
}

const textOf = async (wanted: string) =>
  (await incidents())?.find(({ code }) => code === wanted)?.text ?? '';
const peerId = async () => (await cluster.daemon(name, 'ipfs'))?.finding?.facts.peer_id;

async function restartAfter(change: () => void): Promise<void> {
  await cluster.signal(name, 'SIGTERM');
  change();
  cluster.start(name);
}

beforeAll(async () => {
  cluster = await createDaemonCluster({ names: [name], workersMayLead: true, engine: 'kubo' });
  home = join(cluster.node(name).data, 'daemons/ipfs/home');
  cluster.startAll();
  await cluster.runs(name, 'ipfs');
});
afterAll(() => cluster.end());

test('no new repository replaces one that is away, until the operator says so', async () => {
  const first = await peerId();
  await restartAfter(() => renameSync(home, `${home}.away`));
  await expect.poll(() => textOf('repository-lost'), patiently).toContain(`gone from ${home}.`);
  expect((await cluster.daemon(name, 'ipfs'))?.lastFailure?.cause).toBe('bad-config');
  expect(existsSync(home)).toBe(false);

  renameSync(`${home}.away`, home);
  await daemon('start', 'ipfs', '--force');
  expect(await peerId()).toBe(first);

  await restartAfter(() => rmSync(home, { recursive: true }));
  await expect.poll(() => textOf('repository-lost'), patiently).toContain('ipfs/known-home');
  rmSync(join(home, '../known-home'));
  await daemon('start', 'ipfs', '--force');
  expect([first, undefined]).not.toContain(await peerId());
  await expect.poll(incidents, patiently).toEqual([]);
});

test('a repository that vanishes under a running kubo ends its readiness', async () => {
  renameSync(home, `${home}.away`);
  const readiness = async () => (await fetch(`${cluster.node(name).url}/readyz/ipfs`)).status;
  await expect.poll(readiness, patiently).toBe(503);
  await expect.poll(() => textOf('repository-lost'), { timeout: 120_000 }).toContain(home);
  renameSync(`${home}.away`, home);
  await daemon('start', 'ipfs', '--force');
  await expect.poll(readiness, patiently).toBe(200);
});

test('an empty configuration is restored', async () => {
  const first = await peerId();
  await restartAfter(() => writeFileSync(join(home, 'config'), ''));
  await cluster.runs(name, 'ipfs');
  expect(await peerId()).toBe(first);
});

/** The block that `files chroot` makes the root. */
const emptyFolderKey = 'CIQFTFEEHEDF6KLBT32BFAGLXEZL4UWFNWM4LFTLMXQBCERZ6CMLX3Y';

test('the remedy for a lost root of MFS works', async () => {
  await restartAfter(() => {
    for (const file of globSync(join(home, 'blocks/*/*.data')))
      if (!file.includes(emptyFolderKey)) rmSync(file);
  });
  const words = ['files', 'chroot', '--confirm'];
  await expect.poll(() => textOf('daemon-down'), patiently).toContain(`ipfs ${words.join(' ')}`);
  await execa(join(daemonsFolder(), 'ipfs'), words, { env: { IPFS_PATH: home } });
  await daemon('start', 'ipfs', '--force');
  await expect.poll(incidents, patiently).toEqual([]);
});

test('a kubo that was down or had just started was never called full', () => {
  expect([...seenCodes]).toContain('repository-lost');
  expect([...seenCodes]).not.toContain('store-full');
});
