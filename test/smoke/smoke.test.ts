/** The shortest path through the product, with three real agent processes and the real CLI. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { copiesWhere } from '../e2e/pins.ts';

test('a file that was added on the leader is read back after the leader is killed', async () => {
  const names = ['master-1', 'master-2', 'worker-1'];
  const cluster = await createCluster({ names, timing: { holdMs: 1000 } });
  onTestFinished(() => cluster.stop());
  const runOn = async (name: string, ...args: string[]) => {
    const { url, data } = cluster.node(name);
    const result = await runCommand(cluster.program, [...args, '--url', url, '--data', data]);
    expect(result.exit, result.err).toBe(0);
    return result;
  };

  cluster.startAll();
  await cluster.voters(3);
  await cluster.leads('master-1');

  const [original, copy] = [join(cluster.dir, 'original'), join(cluster.dir, 'copy')];
  const content = Buffer.alloc(1_500_000, 'a file of more than one block\n');
  writeFileSync(original, content);
  const { cid } = jsonOf<{ cid: string }>(await runOn('master-1', 'add', original, '--json'));
  await copiesWhere(cluster, cid, 'two or more', (holders) => holders.length >= 2);

  await cluster.signal('master-1', 'SIGKILL');
  expect(await cluster.leader()).not.toBe('master-1');

  await runOn('worker-1', 'get', cid, '--output', copy);
  expect(readFileSync(copy).equals(content)).toBe(true);
});
