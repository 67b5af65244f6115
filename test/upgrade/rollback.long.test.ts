/** A failed update from the last release finds the content that was added during its trial. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster, until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { addFile } from '../e2e/pins.ts';
import { builtVersion, configure, packRelease, runningOn } from '../e2e/releases.ts';
import { embeddedBlocks } from '../e2e/stored-blocks.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const name = 'master-1';
const deadlineMs = 60_000;

test('a release on trial stores small blocks and search results where the old one reads them', async () => {
  const released = programOfCommit(releasedCommits['0.2.0']);
  const cluster = await createCluster({ names: [name], bare: [name], programOf: () => released });
  onTestFinished(cluster.stop);
  const { url, data } = cluster.node(name);
  const run = (...words: string[]) =>
    runCommand(released, [...words, '--data', data], { deadlineMs });
  const runs = (version: string) =>
    until(
      `${version} is ready`,
      async () =>
        ((await runningOn(cluster, name))?.version === version &&
          (await fetch(`${url}/readyz`)).ok) ||
        null,
      { deadlineMs },
    );
  await run('init', '--name', name);
  cluster.start(name);
  await runs('0.1.0');

  configure(cluster, { source: packRelease(cluster, builtVersion), settleMs: deadlineMs });
  const updating = run('update');
  await runs(builtVersion);
  const cid = await addFile(cluster, name, 1, 1, 1000);
  const notes = join(cluster.dir, 'notes.txt');
  writeFileSync(notes, `${'Many words. '.repeat(2000)} A walrus.`);
  await run('add', notes);
  const found = async () =>
    ((await (await fetchAsOwner(`${url}/v1/search?q=walrus`)).json()) as { hits: unknown[] }).hits;
  await expect.poll(found, { timeout: deadlineMs }).toHaveLength(1);
  const { attempt } = JSON.parse(readFileSync(join(data, 'update/state.json'), 'utf8'));
  process.kill(attempt.child.pid, 'SIGKILL');
  expect((await updating).exit).toBe(4);

  await runs('0.1.0');
  const headers = { authorization: `Bearer ${cluster.token(name)}` };
  const response = await fetch(`${url}/v1/content/${cid}`, { headers });
  expect(response.status).toBe(200);
  expect(await response.bytes()).toHaveLength(1000);
  expect(embeddedBlocks(join(data, 'content')).rowKeys()).toEqual([]);
  await expect.poll(found, { timeout: deadlineMs }).toHaveLength(1);
});
