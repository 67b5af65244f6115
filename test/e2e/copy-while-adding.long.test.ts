/** Blocks that travel before their pin exists, judged by the files in the stores. */
import { randomBytes } from 'node:crypto';
import { PassThrough } from 'node:stream';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { type Cluster, createCluster, until } from './cluster.ts';
import { addFile, copiesWhere } from './pins.ts';
import { blocksOf, embeddedBlocks } from './stored-blocks.ts';

const names = ['master-1', 'master-2', 'worker-1'];
const mebibyte = 2 ** 20;
let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({ names });
  cluster.startAll();
  await cluster.leads('master-1');
  await cluster.voters(3);
});
afterAll(() => cluster.stop());

const storeOf = (name: string) => embeddedBlocks(`${cluster.node(name).data}/content`);
const filesOn = (name: string): number => storeOf(name).fileKeys().length;

/** Begins an add on master-1, and feeds it until the other nodes have some of its blocks. */
async function beginAdd() {
  const first = await addFile(cluster, 'master-1', 3, 3);
  await copiesWhere(cluster, first, 'three', (on) => on.length === 3);
  const before = names.map(filesOn);
  // The adding node's list of holders may be a second old.
  const attempt = async () => {
    const body = new PassThrough();
    const answer = fetch(`${cluster.node('master-1').url}/v1/content?name=file&min=2&max=3`, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${cluster.token('master-1')}`,
        'content-type': 'application/octet-stream',
      },
      body,
      duplex: 'half',
    }).catch(() => null);
    body.write(randomBytes(6 * mebibyte));
    const isEverywhere = () => names.every((name, i) => filesOn(name) > (before[i] ?? 0)) || null;
    const arrived = await until('blocks', isEverywhere, { deadlineMs: 3000 }).catch(() => false);
    if (arrived) return { body, answer, before };
    body.destroy(new Error('given up'));
    return null;
  };
  return until('an add sends blocks ahead to both holders', attempt, { deadlineMs: 30_000 });
}

test('the blocks of an add that breaks off are collected on all nodes', async () => {
  const { body, answer, before } = await beginAdd();
  body.destroy(new Error('the client is gone'));
  expect(await answer).toBeNull();
  await expect.poll(() => names.map(filesOn), { timeout: 110_000, interval: 1000 }).toEqual(before);
}, 180_000);

test('an add outlives a holder that is killed, which gets its copy when it returns', async () => {
  const { body, answer } = await beginAdd();
  await cluster.signal('master-2', 'SIGKILL');
  body.end(randomBytes(30 * mebibyte));
  const response = present(await answer, 'an answer');
  expect(response.status).toBe(201);
  const { cid } = (await response.json()) as { cid: string };
  const isWholeOn = (name: string) => blocksOf(cid, [storeOf(name)]) !== null;
  await copiesWhere(cluster, cid, 'two', (on) => on.length === 2);
  expect(names.filter(isWholeOn)).toEqual(['master-1', 'worker-1']);
  cluster.start('master-2');
  await copiesWhere(cluster, cid, 'three', (on) => on.length === 3);
  expect(names.filter(isWholeOn)).toEqual(names);
});

test('a wait for exactly two copies outlives a frozen holder', async () => {
  const add = async (): Promise<string> => {
    const query = 'name=file&min=2&max=2';
    const response = await fetch(`${cluster.node('master-1').url}/v1/content?${query}`, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${cluster.token('master-1')}`,
        'content-type': 'application/octet-stream',
      },
      body: randomBytes(1000),
    });
    expect(response.status).toBe(201);
    return ((await response.json()) as { cid: string }).cid;
  };
  await add();
  await cluster.signal('worker-1', 'SIGSTOP');
  try {
    // Each add chooses the frozen node with a chance of a half.
    const cids = await Promise.all(Array.from({ length: 20 }, add));
    for (const name of ['master-1', 'master-2'])
      expect(cids.filter((cid) => blocksOf(cid, [storeOf(name)]) === null)).toEqual([]);
  } finally {
    await cluster.signal('worker-1', 'SIGCONT');
  }
});
