/** The code cache that the build ships, under a real agent. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from './cluster.ts';
import { runCommand } from './command.ts';

const caches = ['agent.bin', 'catalog-worker.bin', 'content-worker.bin'];

test('each thread accepts the shipped cache, and an agent with damaged ones writes its own', async () => {
  const cluster = await createCluster({ names: ['master-1'] });
  onTestFinished(() => cluster.stop());
  const folder = join(dirname(cluster.program), 'cache');
  const own = join(folder, String(cachedDataVersionTag()));
  async function startAndAdd(): Promise<void> {
    cluster.startAll();
    await cluster.leader();
    const { data } = cluster.node('master-1');
    const added = await runCommand(cluster.program, ['add', import.meta.filename, '--data', data]);
    expect(added.exit, added.err).toBe(0);
    await cluster.signal('master-1', 'SIGTERM');
  }
  rmSync(own, { recursive: true, force: true });

  await startAndAdd();
  expect(existsSync(own)).toBe(false);

  for (const path of caches.map((name) => join(folder, name)))
    writeFileSync(path, readFileSync(path).fill(0x55, 1000, 2000));
  await startAndAdd();
  expect(readdirSync(own).sort()).toEqual(caches);
});
