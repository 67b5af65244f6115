/** Release 0.3.0 keeps a block list for each pin, and an entry for each add. Its successors do not. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { createBursts, startBurst } from '../e2e/bursts.ts';
import { type Cluster, createCluster } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { blocksOf, storedBlocks } from '../e2e/stored-blocks.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const deadline = { timeout: 90_000, interval: 250 };

async function startOld(names: string[]) {
  const released = programOfCommit(releasedCommits['0.3.0']);
  const programs = new Map<string, string | undefined>(names.map((name) => [name, released]));
  const programOf = (name: string) => programs.get(name);
  const cluster = await createCluster({ names, programOf, timing: { holdMs: 1000 } });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  const folder = join(cluster.dir, 'site');
  mkdirSync(join(folder, 'same'), { recursive: true });
  // With repeated blocks, the two releases count the blocks of a challenge differently.
  const twice = randomBytes(1_200_000);
  for (const path of ['twice', 'same/twice']) writeFileSync(join(folder, path), twice);
  // The link to `src` claims no more bytes than its own block has.
  for (const path of ['src', 'tests']) {
    mkdirSync(join(folder, path));
    writeFileSync(join(folder, path, '__init__.py'), '');
  }
  writeFileSync(join(folder, 'tests/test_all.py'), 'pass');
  const versions: string[] = [];
  const run = (name: string, ...words: string[]) =>
    runCommand(released, [...words, '--json', '--data', cluster.node(name).data]);

  async function sync(name: string, keep = 20): Promise<void> {
    writeFileSync(join(folder, 'changed'), randomBytes(1000));
    const copies = `${names.length}`;
    const words = ['sync', folder, 'site', '--min', copies, '--max', copies, '--keep', `${keep}`];
    const cidOf = async () => jsonOf<{ cid: string }>(await run(name, ...words, '--no-index')).cid;
    await expect.poll(async () => versions.push(await cidOf()), deadline).toBeGreaterThan(0);
  }

  /** Without a commit, the node gets the current program. */
  async function restart(name: string, commit?: string): Promise<void> {
    await cluster.signal(name, 'SIGTERM');
    programs.set(name, commit && programOfCommit(commit));
    cluster.start(name);
    await cluster.leader();
  }

  async function expectWholeAfterCollection(): Promise<void> {
    const [first = ''] = names;
    await expect.poll(async () => (await run(first, 'gc')).exit, deadline).toBe(0);
    const lacking = () =>
      names.filter((name) => {
        const store = storedBlocks(cluster.node(name).data);
        return versions.some((cid) => blocksOf(cid, [store]) === null);
      });
    await expect.poll(lacking, deadline).toEqual([]);
    await expect
      .poll(async () => (await run(first, 'pin', 'verify', versions.at(-1) ?? '')).exit, deadline)
      .toBe(0);
  }
  return { cluster, folder, versions, run, sync, restart, expectWholeAfterCollection };
}

function listRowsOf(cluster: Cluster, name: string): number {
  const path = join(cluster.node(name).data, 'content/content.sqlite');
  using db = new DatabaseSync(path, { readOnly: true });
  return Number(db.prepare('SELECT count(*) AS n FROM pin_blocks').get()?.n);
}

test('a cluster upgrades node by node under adds and syncs', async () => {
  const names = ['master-1', 'master-2', 'worker-1'];
  const { cluster, sync, restart, expectWholeAfterCollection } = await startOld(names);
  await cluster.voters(3);
  await sync('master-1');
  const withoutLists = () => names.filter((one) => listRowsOf(cluster, one) === 0);
  await expect.poll(withoutLists, deadline).toEqual([]);
  const bursts = createBursts(cluster);
  for (const [at, name] of names.entries()) {
    const other = names[(at + 2) % 3] ?? '';
    expect(withoutLists()).toEqual([]);
    expect(new Set(bursts.acknowledged.map(({ index }) => index)).size).toBe(
      bursts.acknowledged.length,
    );
    const burst = startBurst(bursts, [other], 300);
    onTestFinished(burst.stop);
    await restart(name);
    await cluster.voters(3);
    for (const entry of [name, other]) await sync(entry);
    await burst.stop();
  }
  await expect
    .poll(() => names.map((name) => listRowsOf(cluster, name)), deadline)
    .toEqual([0, 0, 0]);
  const burst = startBurst(bursts, ['worker-1']);
  await expect.poll(bursts.sharesEntries, deadline).toBe(true).finally(burst.stop);
  await sync('master-2');

  await expectWholeAfterCollection();
  const stores = names.map((name) => storedBlocks(cluster.node(name).data));
  const isShort = ({ cid }: { cid: string }) =>
    stores.filter((store) => blocksOf(cid, [store]) !== null).length < 2;
  await expect.poll(() => bursts.acknowledged.filter(isShort).length, deadline).toBe(0);
  for (const { logFile } of cluster.nodes)
    expect(readFileSync(logFile, 'utf8')).not.toMatch(/possession-failed|was damaged/);
});

test('a node that goes back by hand, and forward again, keeps every block', async () => {
  const name = 'master-1';
  const { cluster, sync, restart, expectWholeAfterCollection } = await startOld([name]);
  await sync(name);
  // An idle release 0.4.0 drops the lists, but leaves the log readable for 0.3.0.
  await restart(name, releasedCommits['0.4.0']);
  await expect.poll(() => listRowsOf(cluster, name), deadline).toBe(0);
  for (const commit of [releasedCommits['0.3.0'], undefined]) {
    await sync(name);
    await restart(name, commit);
    await expectWholeAfterCollection();
  }
});

test('the empty block that release 0.4.0 has lost in its upgrade comes back', async () => {
  const name = 'master-1';
  const old = await startOld([name]);
  const { cluster, folder, versions, run, sync, restart } = old;
  await sync(name, 1);
  await restart(name, releasedCommits['0.4.0']);
  await expect.poll(() => listRowsOf(cluster, name), deadline).toBe(0);
  writeFileSync(join(folder, 'tests/__init__.py'), 'import os');
  await sync(name, 1);
  versions.shift();
  const isWholeAfterCollection = async (): Promise<boolean> => {
    await run(name, 'gc');
    return blocksOf(versions[0] ?? '', [storedBlocks(cluster.node(name).data)]) !== null;
  };
  await expect.poll(isWholeAfterCollection, deadline).toBe(false);

  await restart(name);
  await expect.poll(isWholeAfterCollection, deadline).toBe(true);
  await old.expectWholeAfterCollection();
  expect(readFileSync(cluster.node(name).logFile, 'utf8')).not.toContain('is rebuilt from');
});
