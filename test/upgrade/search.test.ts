/** A cluster of release 0.2.0 with indexed content is upgraded node by node. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const names = ['master-1', 'master-2', 'master-3'];
const deadline = { timeout: 60_000, interval: 200 };

test('every node answers searches throughout, and old content gains the new formats', async () => {
  const released = programOfCommit(releasedCommits['0.2.0']);
  const upgraded = new Set<string>();
  const cluster = await createCluster({
    names,
    programOf: (name) => (upgraded.has(name) ? undefined : released),
  });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leader();
  const get = async (name: string, path: string) =>
    (await (await fetch(`${cluster.node(name).url}${path}`)).json()) as Record<string, unknown>;
  const found = async (name: string, word: string) =>
    ((await get(name, `/v1/search?q=${word}`)).hits as { name: string }[]).map((hit) => hit.name);
  const folder = join(cluster.dir, 'files');
  for (const name of ['office-files-unsearched', 'pdf-cjk-no-text', 'mcp-hit-unreadable'])
    cpSync(join(import.meta.dirname, '../fixtures/search', name), folder, { recursive: true });
  await runCommand(released, ['add', folder, '--data', cluster.node('master-1').data]);
  for (const name of names)
    await expect.poll(() => found(name, 'walrus'), deadline).toEqual(['a.pdf']);
  expect(await found('master-1', 'flamingo')).toEqual([]);
  const texts = async () =>
    (await get('master-1', '/v1/index/content_metadata?prefix=$bw/text/')).entries as {
      value: { path: string };
    }[];
  const unchanged = (await texts()).find(({ value }) => value.path === 'a.pdf');

  for (const name of names) {
    await cluster.signal(name, 'SIGTERM');
    upgraded.add(name);
    cluster.start(name);
    await cluster.voters(3);
    await cluster.leader();
    for (const each of names) expect(await found(each, 'walrus')).toEqual(['a.pdf']);
  }
  await expect.poll(() => found('master-2', 'flamingo'), deadline).toEqual(['a.docx']);
  await expect.poll(() => found('master-1', 'osprey'), deadline).toEqual(['ja.pdf']);
  expect(await texts()).toContainEqual(unchanged);
});
