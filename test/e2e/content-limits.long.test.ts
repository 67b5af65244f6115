/** Real agents whose content store is deleted, whose disks run short, or that get a huge tree. */
import { randomBytes } from 'node:crypto';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { IndexingProblems, IndexingStatus } from '#search/api.ts';
import { needs } from '../machine.ts';
import {
  type Block,
  carBytes,
  folderBlock,
  isStored,
  rawBlock,
  stacked,
} from '../unit/content/dag-blocks.ts';
import { type Cluster, type ClusterOptions, createCluster, getJson, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';
import { addFile } from './pins.ts';
import { fill, freeBytes, makeRoom, pathInside } from './small-disk.ts';

const mebibyte = 1024 * 1024;
const deadline = { timeout: 60_000, interval: 200 };
let cluster: Cluster;
afterEach(() => cluster?.stop());

async function start(options: ClusterOptions): Promise<void> {
  cluster = await createCluster(options);
  cluster.startAll();
  await cluster.leader();
  for (const name of options.names)
    await until('content', async () => (await cluster.status(name))?.replication ?? null, {
      deadlineMs: 60_000,
    });
}

function cli(...words: string[]) {
  // A small disk hides the agent's data folder, except for the token that it started with.
  const { url, data } = cluster.node('master-1');
  return runCommand(cluster.program, [
    ...words,
    '--url',
    url,
    '--token-file',
    join(data, 'http.token'),
  ]);
}
const indexing = () =>
  getJson<IndexingStatus & IndexingProblems>(`${cluster.node('master-1').url}/v1/indexing`);

async function addCar(blocks: readonly Block[]): Promise<string> {
  const file = join(cluster.dir, 'added.car');
  writeFileSync(file, carBytes(blocks));
  expect(await cli('add', '--car', file)).toMatchObject({ exit: 0 });
  return `${blocks[0]?.cid}`;
}

test('a node whose store is gone is not healthy, and gets its copies back', async () => {
  await start({ names: ['master-1', 'worker-1'] });
  const { url, data } = cluster.node('worker-1');
  const dir = join(data, 'content');
  const block = rawBlock('a copy');
  await addCar([block]);
  await expect.poll(() => isStored(dir, block), deadline).toBe(true);
  // With a file in its place, the store cannot be opened again.
  renameSync(dir, `${dir}-gone`);
  writeFileSync(dir, '');
  const health = async () =>
    (await getJson<{ members: { name: string; health: string }[] }>(`${url}/status`))?.members.find(
      ({ name }) => name === 'worker-1',
    )?.health;
  await expect.poll(health, deadline).toMatch(/degraded|unhealthy/);
  rmSync(dir);
  await expect.poll(() => isStored(dir, block), deadline).toBe(true);
  await addFile(cluster, 'worker-1', 1, 1);
});

test('a tree that is too large is refused by the indexer and by a listing', async () => {
  await start({ names: ['master-1'] });
  const cid = await addCar(stacked(rawBlock('x'), 40, (a) => folderBlock({ a, b: a })));
  const failures = [{ cid, error: expect.stringContaining('1000000 entries') }];
  await expect.poll(indexing, deadline).toMatchObject({ pending: 0, failures, retrying: [] });
  const listing = await fetchAsOwner(`${cluster.node('master-1').url}/v1/content/${cid}?list=true`);
  expect(await listing.json()).toMatchObject({ code: 'too-large' });
  const large = await addCar(stacked(rawBlock('x'), 10, (a) => folderBlock({ a, b: a })));
  const paged = await fetchAsOwner(`${cluster.node('master-1').url}/v1/content/${large}?list=true`);
  expect(await paged.json()).toMatchObject({ cid: large, items: { length: 2046 } });
});

test('one large job stops before the disk reserve of another member, and can be removed', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  // The leecher starts with about 15 MiB that indexing may use.
  const reserveBytes = 550 * mebibyte;
  const configOf = (name: string) => (name === 'leecher-1' ? { content: { reserveBytes } } : {});
  await start({ names: ['master-1', 'leecher-1'], diskMegabytes: 600, configOf });
  const leecher = cluster.node('leecher-1');
  const disk = pathInside(present(leecher.pid(), 'the pid'), leecher.data);
  const files = Array.from({ length: 20 }, () =>
    rawBlock(randomBytes(500_000).toString('hex').replace(/[0-2]/g, ' ')),
  );
  const folder = folderBlock(Object.fromEntries(files.map((file, i) => [`${i}.txt`, file])));
  const cid = await addCar([folder, ...files]);
  const waiting = expect.stringContaining('leecher-1 is near its disk reserve');
  await expect.poll(indexing, deadline).toMatchObject({ pending: 1, waiting });
  expect((await cli('index', 'status')).out).toContain('waiting: leecher-1 is near');
  expect((await indexing())?.indexed).toBeLessThan(files.length);
  expect(freeBytes(disk)).toBeGreaterThan(reserveBytes);
  expect(await cli('pin', 'rm', cid)).toMatchObject({ exit: 0 });
  await expect.poll(indexing, deadline).toMatchObject({ pending: 0, indexed: 0 });
});

test('indexing resumes when the disk has room again', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  await start({ names: ['master-1'], diskMegabytes: 400 });
  const node = cluster.node('master-1');
  const disk = pathInside(present(node.pid(), 'the pid'), node.data);
  fill(disk, 270 * mebibyte);
  const lowDisk = async () => (await fetchAsOwner(`${node.url}/v1/members/master-1`)).text();
  await expect.poll(lowDisk, deadline).toMatch(/"diskFreeBytes":2[78]\d{7}\b/);
  await addCar([rawBlock('later')]);
  await expect.poll(indexing, deadline).toMatchObject({ waiting: expect.any(String), indexed: 0 });
  makeRoom(disk);
  await expect.poll(indexing, deadline).toMatchObject({ pending: 0, indexed: 1, waiting: null });
});
