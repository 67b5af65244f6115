/** Rules, refilling and the operator's commands on real agents, judged by their stores. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { runsWholeTables } from '../tables.ts';
import { type Cluster, createCluster, getJson, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { storeOf } from './many-pins.ts';
import { blocksOf, keyOf } from './stored-blocks.ts';

const names = ['master-1', 'master-2', 'worker-1'];
const disks: Record<string, string> = { 'master-1': 'hdd', 'master-2': 'ssd', 'worker-1': 'ssd' };
const deadline = { timeout: 60_000, interval: 200 };
let cluster: Cluster;

function cli(...words: string[]) {
  const { url, data } = cluster.node('master-1');
  return runCommand(cluster.program, [...words, '--url', url, '--data', data]);
}

const json = async (...words: string[]) => JSON.parse((await cli(...words, '--json')).out);

async function add(...flags: string[]): Promise<string> {
  const path = join(cluster.dir, 'file');
  writeFileSync(path, randomBytes(1000));
  return (await json('add', path, '--wait', ...flags)).cid;
}

const holdersOf = (cid: string): string[] =>
  names.filter((name) =>
    storeOf(cluster, name)
      .keys()
      .includes(keyOf(CID.parse(cid))),
  );

/** The nodes that have the block once they have collected their garbage. */
async function keepersOf(cid: string): Promise<string[]> {
  await cli('gc');
  return holdersOf(cid);
}

beforeAll(async () => {
  cluster = await createCluster({
    names,
    timing: { repairGraceMs: 3000 },
    configOf: (name) => ({ tags: { disk: disks[name] }, index: { enabled: false } }),
  });
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leads('master-1');
  const isTagged = ({ tags }: { tags: { disk?: string } }) => tags.disk !== undefined;
  await until('the tags', async () => (await json('usage')).nodes.every(isTagged) || null, {
    deadlineMs: deadline.timeout,
  });
});
afterAll(() => cluster?.stop());

test('copies follow a rule, and one that cannot be met is refused with the reason', async () => {
  const cid = await add('--on', 'disk=ssd', '--label', 'team=a');
  await expect.poll(() => keepersOf(cid), deadline).toEqual(['master-2', 'worker-1']);
  const refused = await cli('pin', 'add', cid, '--on', 'disk=hdd');
  expect(refused).toMatchObject({ exit: 2, err: expect.stringContaining('allows only master-1') });
  for (const on of ['master-1', ''])
    expect(await cli('pin', 'add', cid, '--on', on)).toMatchObject({ exit: 2 });
  expect(await cli('pin', 'add', cid, '--on', 'master-1', '--min', '1')).toMatchObject({ exit: 0 });
  await expect.poll(() => keepersOf(cid), deadline).toEqual(['master-1']);
  expect((await json('usage')).labels).toMatchObject([{ key: 'team', pins: 1, bytes: 1000 }]);
  await cli('pin', 'add', cid, '--on', 'master-1', '--on', 'master-2', '--min', '2');
  await expect.poll(async () => (await cli('safe-to-stop')).out, deadline).toContain('of 1 pin');
  expect(await cli('leave')).toMatchObject({ exit: 4, err: expect.stringContaining('rules') });
  const drained = await cli('drain', 'master-2', '--wait');
  expect(drained).toMatchObject({ exit: 9, err: expect.stringContaining('rules') });
  await cli('undrain', 'master-2');
  await cli('pin', 'add', cid, '--anywhere', '--everywhere');
  await expect.poll(() => holdersOf(cid), deadline).toEqual(names);
});

test('the next version of a folder goes to the holders of the last', async () => {
  const folder = join(cluster.dir, 'site');
  mkdirSync(folder);
  writeFileSync(join(folder, 'a'), randomBytes(100_000));
  await json('add', folder, '--on', 'disk=ssd', '--wait');
  writeFileSync(join(folder, 'b'), 'new');
  const { cid } = await json('add', folder, '--max', '2', '--wait');
  await expect.poll(() => keepersOf(cid), deadline).toEqual(['master-2', 'worker-1']);
});

if (runsWholeTables)
  test('a pin made by CID gets its size and keeps its version, and the size goes with it', async () => {
    const folder = join(cluster.dir, 'sized');
    const bytes = randomBytes(200_000);
    mkdirSync(folder);
    writeFileSync(join(folder, 'file'), bytes);
    await json('add', folder, '--wait');
    const cid = `${CID.createV1(0x55, await sha256.digest(bytes))}`;
    const files = `${cluster.node('master-1').url}/v1/files`;
    const plainSum = async () => ((await getJson(files)) as { bytes: number }).bytes;
    const before = await plainSum();
    const policy = ['--name', 'by-cid', '--label', 'made=by-cid', '--min', '2', '--max', '2'];
    const { version } = await json('pin', 'add', cid, ...policy);

    const pinned = () => getJson(`${cluster.node('master-1').url}/v1/pins/${cid}`);
    await expect.poll(pinned, deadline).toMatchObject({ bytes: 200_000, version, verified: 2 });
    const label = {
      key: 'made',
      value: 'by-cid',
      pins: 1,
      bytes: 200_000,
      bytesWithCopies: 400_000,
    };
    expect((await json('usage')).labels).toContainEqual(label);
    expect((await cli('ls')).out).toMatch(/by-cid.* 200\.0 kB|200\.0 kB.*by-cid/);
    expect(await plainSum()).toBe(before + 200_000);
    const entry = { name: 'by-cid', bytes: 200_000, public: false };
    expect((await json('du')).entries).toContainEqual(entry);
    const { copies } = await json('pin', 'status', cid);
    const lose = async () => (await json('what-if', 'lose', copies[0].node)).bytesToCopy;
    const withPin = await lose();

    const rows = `${cluster.node('master-1').url}/v1/index/content_metadata?prefix=$bw/size/`;
    const hasRow = async () => JSON.stringify(await getJson(rows)).includes(cid);
    expect(await hasRow()).toBe(true);
    await cli('pin', 'rm', cid);
    await expect.poll(hasRow, deadline).toBe(false);
    expect(withPin - (await lose())).toBe(200_000);
  });

test('pin verify finds a corrupt block, which is then fetched again', async () => {
  const cid = await add('--min', '3');
  const store = storeOf(cluster, 'worker-1');
  const key = keyOf(CID.parse(cid));
  const sound = store.read(key);
  store.overwrite(key, Buffer.alloc(1000));
  const { nodes } = await json('pin', 'verify', cid);
  // A challenge may have found and repaired it first.
  if (nodes[2].ok) expect(store.read(key)).toEqual(sound);
  else expect(nodes).toMatchObject([{ ok: true }, { ok: true }, { code: 'damaged' }]);
  await expect.poll(() => store.read(key), deadline).toEqual(sound);
  const pass = await json('pin', 'verify', '--node', 'master-2');
  expect(pass).toMatchObject({ running: false, damaged: 0 });
  expect(pass.checked).toBeGreaterThan(0);
});

test('a node that returns keeps its replaced copies, and no damaged one displaces a whole one', async () => {
  const stores = names.map((name) => storeOf(cluster, name));
  const wholeOn = (cid: string): string[] =>
    names.filter((name) => blocksOf(cid, [storeOf(cluster, name)]) !== null);
  async function addBytes(bytes: number, ...flags: string[]): Promise<string> {
    const path = join(cluster.dir, 'file');
    writeFileSync(path, randomBytes(bytes));
    return (await json('add', path, '--profile', 'kubo-cidv1', '--wait', ...flags)).cid;
  }
  const copies = ['--min', '2', '--max', '2'];
  const sound = await addBytes(1000, '--on', 'disk=ssd', ...copies);
  // A challenge is unlikely to hit one leaf of twenty.
  const damaged = await addBytes(5_000_000, '--on', 'disk=ssd', ...copies);
  const cids = [sound, damaged];
  for (const cid of cids) {
    await expect.poll(() => keepersOf(cid), deadline).toEqual(['master-2', 'worker-1']);
    await cli('pin', 'add', cid, '--anywhere', ...copies);
  }
  await cluster.signal('worker-1', 'SIGKILL');
  storeOf(cluster, 'worker-1').overwrite(present(blocksOf(damaged, stores)?.[7], 'a leaf'), 'rot');
  // This makes the others fuller, but by too little for rebalancing to move anything.
  await addBytes(6_000_000, '--on', 'master-1', '--on', 'master-2', ...copies);
  const worker = present(await cluster.status('master-1'), 'the status').members.find(
    ({ name }) => name === 'worker-1',
  );
  const allocations = async (cid: string) => (await json('pin', 'status', cid)).allocations;
  for (const cid of cids)
    await expect.poll(() => allocations(cid), deadline).not.toContain(worker?.peerId);
  expect(cids.map(wholeOn)).toEqual([names, ['master-1', 'master-2']]);

  cluster.start('worker-1');
  let fewest = 2;
  async function keepers(): Promise<string[][]> {
    await cli('gc');
    fewest = Math.min(fewest, ...cids.map((cid) => wholeOn(cid).length));
    return cids.map(holdersOf);
  }
  const any = expect.any(String);
  await expect.poll(keepers, deadline).toEqual([
    [any, 'worker-1'],
    [any, any],
  ]);
  expect(fewest).toBe(2);
  expect(cids.map(wholeOn)).toEqual(cids.map(holdersOf));
});

test("a spare takes a dead node's copy although the minimum is met", async () => {
  const cid = await add('--on', 'disk=ssd', '--min', '2', '--max', '2');
  const bound = await add('--on', 'disk=ssd');
  await expect.poll(() => keepersOf(cid), deadline).toEqual(['master-2', 'worker-1']);
  await cli('pin', 'add', cid, '--anywhere', '--min', '1');
  await cluster.signal('worker-1', 'SIGKILL');
  await expect.poll(() => holdersOf(cid), deadline).toContain('master-1');
  expect((await json('pin', 'status', bound)).why).toBe(
    'It has 1 of 2 copies: worker-1 is down; no other node matches disk=ssd.',
  );
  expect((await cli('gc')).out).not.toContain('12D3Koo');
});
