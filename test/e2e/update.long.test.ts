/** One agent updates itself from a release file, and rolls a broken release back. */
import { execFile } from 'node:child_process';
import { cpSync, globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from './cluster.ts';
import { nodeBinary } from './program.ts';
import { configure, packRelease, runningOn, update, updateEvents } from './releases.ts';

const root = join(import.meta.dirname, '../..');

test('the nightly script updates an agent in place, and broken releases are rolled back', async () => {
  const cluster = await createCluster({ names: ['master-1'] });
  onTestFinished(cluster.stop);
  cluster.startAll();
  const good = packRelease(cluster, '9.1.0');
  await cluster.leader();
  const node = cluster.node('master-1');
  const pid = node.pid();

  const script = join(cluster.dir, 'installed/scripts/auto-update');
  mkdirSync(dirname(script), { recursive: true });
  cpSync(join(root, 'scripts/auto-update'), script);
  symlinkSync(dirname(cluster.program), join(cluster.dir, 'installed/dist'));
  configure(cluster, { source: good });
  const env = { PATH: `${dirname(nodeBinary())}:/usr/bin:/bin`, BELLWETHER_DATA: node.data };
  expect(await promisify(execFile)(script, { env })).toEqual({ stdout: '', stderr: '' });
  expect(readFileSync(join(node.data, 'logs/auto-update.log'), 'utf8')).toMatch(/Z updated from /);
  expect(await update(cluster, 'master-1')).toMatchObject({ exit: 0, result: 'up-to-date' });

  configure(cluster, { source: packRelease(cluster, '9.2.0', 'process.exit(3)') });
  const broken = await update(cluster, 'master-1');
  expect(broken).toMatchObject({ exit: 4, detail: expect.stringContaining('exited with code 3') });

  const withoutContent = packRelease(cluster, '9.3.0', undefined, (dist) => {
    for (const file of globSync(join(dist, 'content-worker-*')))
      writeFileSync(file, 'throw new Error("a broken build")');
  });
  configure(cluster, { source: withoutContent, readyMs: 15_000 });
  const unready = await update(cluster, 'master-1');
  expect(unready).toMatchObject({ exit: 4, detail: expect.stringContaining('lacks content') });
  expect(node.pid()).toBe(pid);
  const types = (await updateEvents(cluster, 'master-1')).map(({ type }) => type);
  const rollBack = ['stopping', 'update-rolled-back'];
  expect(types).toEqual(['stopping', 'updated', ...rollBack, ...rollBack]);

  await cluster.signal('master-1', 'SIGKILL');
  cluster.start('master-1');
  await cluster.leader();
  const running = await runningOn(cluster, 'master-1');
  expect(running).toMatchObject({ version: '9.1.0', release: good.sha256 });
});
