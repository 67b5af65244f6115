/** Real agents on disks that are slow, lose blocks, or refuse reads and writes. */
import { randomBytes } from 'node:crypto';
import { chmodSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { type BadDisk, createBadDisk } from '../disk-faults/bad-disk.ts';
import { type Cluster, createCluster, getJson, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';
import { addFile, copiesWhere, pinOf } from './pins.ts';
import { send } from './requests.ts';
import { blocksOf, embeddedBlocks, keyOf, rowFileIn } from './stored-blocks.ts';

const names = ['master-1', 'master-2', 'worker-1'];
const graceMs = 8000;
let disk: BadDisk;
let cluster: Cluster;

beforeAll(async () => {
  disk = createBadDisk();
  cluster = await createCluster({
    names,
    logLevel: 'debug',
    timing: { repairGraceMs: graceMs },
    configOf: () => ({ replication: { rebalance: false } }),
    ...disk.options,
  });
  cluster.startAll();
  await cluster.leads('master-1');
  await cluster.voters(3);
});
afterAll(async () => {
  await cluster.stop();
  disk.close();
});

interface Status {
  readonly incidents: { code: string; text: string }[];
  readonly replication: { unknown: { node: string; cause: string; forMs: number }[] } | null;
}

const statusOf = (name: string) => getJson<Status>(`${cluster.node(name).url}/status`);
const contentOf = (name: string): string => join(cluster.node(name).data, 'content');
const storeOf = (name: string) => embeddedBlocks(contentOf(name));
const eventually = (what: string, holds: () => Promise<boolean | undefined> | boolean) =>
  until(what, async () => (await holds()) || null, { deadlineMs: 90_000, everyMs: 200 });

async function read(name: string, cid: string): Promise<number> {
  const response = await fetchAsOwner(`${cluster.node(name).url}/v1/content/${cid}`);
  await response.arrayBuffer();
  return response.status;
}

async function post(name: string, bytes: Uint8Array) {
  const response = await fetch(`${cluster.node(name).url}/v1/content?name=file`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${cluster.token(name)}`,
      'content-type': 'application/octet-stream',
    },
    body: Buffer.from(bytes),
  });
  return { status: response.status, text: await response.text() };
}

/** Adds a file with its two copies on these holders, and then allows them to move anywhere. */
async function addPair(holders: readonly string[], bytes: number): Promise<string> {
  const to = { url: cluster.node('master-1').url, token: cluster.token('master-1') };
  const rule = holders.map((name) => `on=${name}`).join('&');
  const added = await send(to, `POST /v1/content?name=file&min=2&max=2&${rule}`, {
    body: randomBytes(bytes),
  });
  const cid = present(added.json.cid, added.text);
  const placed = () => copiesWhere(cluster, cid, `${holders}`, (on) => `${on}` === `${holders}`);
  await placed();
  const freed = await send(to, `PUT /v1/pins/${cid}`, { body: { min: 2, max: 2, on: [] } });
  expect(freed.ok, freed.text).toBe(true);
  await placed();
  return cid;
}

test('bad blocks are repaired and no pin moves, although the re-hash outlasts the grace time', async () => {
  const victim = 'master-2';
  const holders = ['master-1', victim];
  const large = await addPair(holders, 30 * 2 ** 20);
  const small = [await addPair(holders, 30_000), await addPair(holders, 30_000)];
  const allocations = () =>
    Promise.all(
      [large, ...small].map(async (cid) => (await pinOf(cluster, 'master-1', cid))?.allocations),
    );
  const before = await allocations();
  const store = storeOf(victim);
  const unknownOf = async () =>
    (await statusOf('master-1'))?.replication?.unknown.find(({ node }) => node === victim);

  async function spoilAndRead(cid: string): Promise<void> {
    store.overwrite(present(blocksOf(cid, [store])?.[0], 'its block'), 'corrupt');
    expect(await read(victim, cid)).toBe(200);
    await eventually('the block is repaired', () => blocksOf(cid, [store]) !== null);
  }

  disk.slowReads(true);
  await spoilAndRead(present(small[0], 'a pin'));
  await copiesWhere(cluster, present(small[0], 'a pin'), 'both', (on) => on.length === 2);
  expect(await unknownOf()).toBeUndefined();
  await spoilAndRead(present(small[1], 'a pin'));
  await eventually('it re-hashes for longer than the grace time', async () => {
    const unknown = await unknownOf();
    return unknown?.cause === 'rehashing' && unknown.forMs > graceMs + 3000;
  });
  disk.slowReads(false);
  await eventually('it vouches again', async () => (await unknownOf()) === undefined);
  expect(await allocations()).toEqual(before);
  expect(await copiesWhere(cluster, large, 'both', (on) => on.length === 2)).toEqual(holders);
});

test('a copy that cannot be read is no copy, and reads go to another node', async () => {
  const cid = await addFile(cluster, 'master-1', 3, 3);
  await copiesWhere(cluster, cid, 'three', (on) => on.length === 3);
  const store = storeOf('worker-1');
  const path = store.pathOf(keyOf(present(blocksOf(cid, [store])?.[0], 'its block')));
  // Its folder too, so that the agent cannot replace the file.
  chmodSync(dirname(path), 0);
  const verify = ['pin', 'verify', '--node', 'worker-1', '--data', cluster.node('master-1').data];
  expect(await runCommand(cluster.program, verify)).toMatchObject({ exit: 1 });
  expect(await read('worker-1', cid)).toBe(200);
  await copiesWhere(cluster, cid, 'the others', (on) => `${on}` === 'master-1,master-2');
  const incidentOf = async () =>
    (await statusOf('master-2'))?.incidents.find(({ code }) => code === 'block-damaged');
  await eventually('an incident names the file', async () =>
    (await incidentOf())?.text.includes(`${path.slice(path.indexOf('content/'))} can't be read`),
  );
  chmodSync(dirname(path), 0o700);
  await copiesWhere(cluster, cid, 'three', (on) => on.length === 3);
  await eventually('the incident ends', async () => (await incidentOf()) === undefined);
});

test('a read waits for a store that is rebuilt after damage', async () => {
  const cid = await addFile(cluster, 'master-1', 3, 3);
  await copiesWhere(cluster, cid, 'three', (on) => on.length === 3);
  rmSync(join(contentOf('worker-1'), 'content.sqlite'));
  const log = () => readFileSync(cluster.node('worker-1').logFile, 'utf8');
  await until('it ends', () => log().includes('content-died') || null, { deadlineMs: 60_000 });
  expect(await read('worker-1', cid)).toBe(200);
});

test('an add says that the file of small blocks is locked', async () => {
  expect((await post('master-2', randomBytes(100))).status).toBe(201);
  using db = new DatabaseSync(rowFileIn(contentOf('master-2')), { timeout: 10_000 });
  db.exec('BEGIN IMMEDIATE');
  const refused = await post('master-2', randomBytes(100));
  expect(refused).toEqual({ status: 503, text: expect.stringMatching(/locked .*blocks\.sqlite/) });
  db.exec('ROLLBACK');
  expect((await post('master-2', randomBytes(100))).status).toBe(201);
});

test('adds on a node that is being stopped are not called a bug', async () => {
  const statuses: number[] = [];
  async function addUntilGone(bytes: number): Promise<void> {
    while (cluster.node('worker-1').running()) {
      const answer = await post('worker-1', randomBytes(bytes)).catch(() => null);
      if (answer === null) return;
      statuses.push(answer.status);
    }
  }
  const adding = [100, 100, 100, 70_000, 70_000, 3_000_000, 3_000_000].map(addUntilGone);
  await eventually('adds run', () => statuses.length > 30);
  await cluster.signal('worker-1', 'SIGTERM');
  await Promise.all(adding);
  expect(statuses).not.toContain(500);
});
