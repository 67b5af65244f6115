/** A node whose store fails every write of a large block. */
import { randomBytes } from 'node:crypto';
import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { createCluster, getJson } from './cluster.ts';
import { runCommand } from './command.ts';

const letters = [...'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'];
const patiently = { timeout: 90_000 };

test('the other members name a node whose store is unwritable, until a copy succeeds', async () => {
  const cluster = await createCluster({ names: ['master-1', 'worker-1'] });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.leads('master-1');
  const { url, data } = cluster.node('master-1');
  const incidents = async () => (await getJson<Status>(`${url}/status`))?.incidents;
  const isReady = async () => (await fetch(`${cluster.node('worker-1').url}/readyz`)).ok;
  await expect.poll(isReady, patiently).toBe(true);

  // Permissions do not stop root, so a link that leads nowhere takes the place of each subfolder.
  const blocks = join(cluster.node('worker-1').data, 'content/blocks');
  const links = letters.flatMap((one) => letters.map((other) => join(blocks, one + other)));
  for (const link of links) symlinkSync(join(cluster.dir, 'away/folder'), link);
  const file = join(cluster.dir, 'file');
  writeFileSync(file, randomBytes(4_000_000));
  await runCommand(cluster.program, ['add', file, '--no-wait', '--data', data]);
  const told = { code: 'content-unwritable', severity: 'critical', nodes: ['worker-1'] };
  await expect.poll(incidents, patiently).toContainEqual(expect.objectContaining(told));

  for (const link of links) rmSync(link);
  await expect.poll(incidents, patiently).toEqual([]);
});
