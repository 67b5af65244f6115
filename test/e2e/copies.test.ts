/** What counts as a copy between real agents, judged by the files in their stores. */
import { randomBytes } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { type Cluster, createCluster, until } from './cluster.ts';
import { copiesWhere, pinOf } from './pins.ts';
import { blocksOf, storedBlocks } from './stored-blocks.ts';

const names = ['master-1', 'master-2', 'worker-1'];
const mebibyte = 2 ** 20;
let cluster: Cluster;

beforeAll(async () => {
  const configOf = (name: string) => {
    return name === 'master-1' ? {} : { content: { storeBytesMax: 95 * mebibyte } };
  };
  cluster = await createCluster({ names, configOf });
  cluster.startAll();
  await cluster.leads('master-1');
  await cluster.voters(3);
});
afterAll(() => cluster.stop());

async function call(name: string, method: string, path: string, body?: RequestInit['body']) {
  const type = typeof body === 'string' ? 'application/json' : 'application/octet-stream';
  const authorization = `Bearer ${cluster.token(name)}`;
  const response = await fetch(`${cluster.node(name).url}${path}`, {
    method,
    headers: { authorization, ...(body !== undefined && { 'content-type': type }) },
    ...(body !== undefined && { body, duplex: 'half' }),
  });
  const text = await response.text();
  return { status: response.status, text };
}

async function add(name: string, body: RequestInit['body'], query: string): Promise<string> {
  const { status, text } = await call(name, 'POST', `/v1/content?name=file&${query}`, body);
  expect(status, text).toBe(201);
  return JSON.parse(text).cid;
}

const storeOf = (name: string) => storedBlocks(cluster.node(name).data);
const isWhole = (name: string, cid: string) => blocksOf(cid, [storeOf(name)]) !== null;
const eventually = (what: string, holds: () => Promise<boolean> | boolean) =>
  until(what, async () => (await holds()) || null, { deadlineMs: 30_000, everyMs: 100 });
const remove = (cid: string) => call('master-1', 'DELETE', `/v1/pins/${cid}`);

/** Adds a file of 61 blocks, and waits for its copies. */
async function addMany(min: number, max: number) {
  const query = `min=${min}&max=${max}&profile=kubo-cidv1`;
  const cid = await add('master-1', randomBytes(15 * mebibyte), query);
  const holders = await copiesWhere(cluster, cid, `${max}`, (on) => on.length === max);
  return { cid, holders, blocks: present(blocksOf(cid, names.map(storeOf)), 'its blocks') };
}

test('a trim keeps no copy that lacks a block', async () => {
  const { cid, blocks } = await addMany(1, 3);
  // Each copy lacks another block, so whichever stays must first be made whole from the others.
  for (const [i, name] of names.entries()) storeOf(name).remove(present(blocks[10 + i], 'a leaf'));
  await call('master-1', 'PUT', `/v1/pins/${cid}`, JSON.stringify({ min: 1, max: 1 }));
  await eventually('it is trimmed', async () => {
    return (await pinOf(cluster, 'master-1', cid))?.allocations.length === 1;
  });
  const [kept = ''] = await copiesWhere(cluster, cid, 'one', (on) => on.length === 1);
  expect(isWhole(kept, cid)).toBe(true);
  await remove(cid);
});

test('a node is safe to stop only when another one has every block', async () => {
  const { cid, blocks, holders } = await addMany(1, 2);
  const other = present(
    holders.find((name) => name !== 'master-1'),
    'a second holder',
  );
  storeOf(other).remove(present(blocks[30], 'a leaf'));
  await eventually('master-1 may stop', async () => {
    return (await call('master-1', 'GET', '/safe-to-stop')).status === 200;
  });
  expect(isWhole(other, cid)).toBe(true);
  await remove(cid);
});

test('content that is added again is answered once its damaged copies are whole', async () => {
  const bytes = randomBytes(15 * mebibyte);
  const query = 'min=3&max=3&profile=kubo-cidv1';
  const cid = await add('master-1', bytes, query);
  const leaf = present(blocksOf(cid, names.map(storeOf))?.[40], 'a leaf');
  storeOf('master-2').overwrite(leaf, 'corrupt');
  await add('master-1', bytes, query);
  expect(names.filter((name) => isWhole(name, cid))).toEqual(names);
  await remove(cid);
});

test('damage that a read finds has all copies of that node re-hashed', async () => {
  const cids: string[] = [];
  for (let i = 0; i < 15; i++) cids.push(await add('master-1', randomBytes(999), 'min=3&max=3'));
  for (const cid of cids) await copiesWhere(cluster, cid, 'three', (on) => on.length === 3);
  // A single leaf among 61 blocks, which no challenge is likely to hit.
  const { cid, blocks } = await addMany(3, 3);
  const store = storeOf('worker-1');
  const [read = ''] = cids;
  for (const block of [blocks[20], blocksOf(read, [store])?.[0]])
    store.overwrite(present(block, 'a block'), 'corrupt');
  expect((await call('worker-1', 'GET', `/v1/content/${read}`)).status).toBe(200);
  await eventually('the other damage is repaired', () => isWhole('worker-1', cid));
  await remove(cid);
});

test('a pin that has lost its last copy is critical until it is added again', async () => {
  const bytes = randomBytes(mebibyte);
  const query = 'min=3&max=3&profile=kubo-cidv1';
  const cid = await add('master-1', bytes, query);
  await copiesWhere(cluster, cid, 'three', (on) => on.length === 3);
  const leaf = present(blocksOf(cid, names.map(storeOf))?.[2], 'a leaf');
  for (const name of names) storeOf(name).remove(leaf);
  await call('master-1', 'POST', `/v1/pins/${cid}/verify`);
  const incident = async () =>
    (await cluster.status('master-2'))?.incidents.find(({ code }) => code === 'under-replicated');
  await expect.poll(incident, { timeout: 60_000 }).toMatchObject({
    severity: 'critical',
    text: expect.stringContaining('1 pin has no complete copy on a running node'),
  });

  await add('master-1', bytes, query);
  await expect.poll(incident, { timeout: 60_000 }).toBeUndefined();
  await eventually('it is whole', () => names.every((name) => isWhole(name, cid)));
  await remove(cid);
});

test('content of repeated blocks needs room only for those blocks', async () => {
  const cid = await add('master-1', Buffer.alloc(150 * mebibyte), 'min=3&max=3');
  await eventually('every node has it', () => names.every((name) => isWhole(name, cid)));
});

test('a running upload keeps no removed content on its node', async () => {
  const cid = await add('worker-1', randomBytes(999), 'min=1&max=1');
  await copiesWhere(cluster, cid, 'one', (on) => on.includes('worker-1'));
  const body = new TransformStream<Uint8Array, Uint8Array>();
  const writer = body.writable.getWriter();
  const upload = add('worker-1', body.readable, 'min=2&max=3');
  await writer.write(randomBytes(2 * mebibyte));
  await eventually('the upload runs', async () => {
    return (await call('worker-1', 'GET', '/v1/tasks')).text.includes('"running"');
  });
  await remove(cid);
  await eventually('the copy is dropped', async () => {
    const { text } = await call('worker-1', 'GET', '/v1/events?last=100');
    const { events } = JSON.parse(text) as { events: { type: string; data: { cid?: string } }[] };
    return events.some(({ type, data }) => type === 'copy-forgotten' && data.cid === cid);
  }).finally(() => writer.close());
  await upload;
});

test('every node is safe to stop while adds go on at all of them', async () => {
  let isAdding = true;
  const adding = names.map(async (name) => {
    for (; isAdding; await wait(100)) await add(name, randomBytes(999), 'min=2&max=3');
  });
  try {
    for (const name of names) {
      await eventually(`${name} gets the reservation`, async () => {
        return (await call(name, 'POST', '/v1/safe-to-stop', '{}')).status === 200;
      });
      await call(name, 'DELETE', '/v1/safe-to-stop');
    }
  } finally {
    isAdding = false;
    await Promise.all(adding);
  }
});

test('64 adds at once are all taken, and each answer comes after its copies', async () => {
  const addAndCount = async (bytes: number) => {
    const cid = await add('master-2', randomBytes(bytes), 'min=2&max=2&index=false');
    return names.filter((name) => isWhole(name, cid)).length;
  };
  const sizes = Array.from({ length: 64 }, (_, i) => (i % 2 === 0 ? 1000 : 100_000));
  expect((await Promise.all(sizes.map(addAndCount))).filter((copies) => copies < 2)).toEqual([]);
});

test('an add for which the other nodes have no room ends with 504, and its pin stays', async () => {
  const path = '/v1/content?name=file&index=false&waitMs=2s';
  const { status, text } = await call('master-1', 'POST', path, randomBytes(96 * mebibyte));
  const { cid, verified, detail } = JSON.parse(text);
  expect([status, verified], text).toEqual([504, 1]);
  expect(detail).toMatch(new RegExp(`${cid} is pinned, but .* 1 of its 2 copies are verified`));
  expect(await pinOf(cluster, 'master-1', cid)).toMatchObject({ min: 2 });
  expect(names.filter((name) => isWhole(name, cid))).toEqual(['master-1']);
});
