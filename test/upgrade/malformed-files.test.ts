/**
 * Release 0.3.0 stores a file of 2 GiB with a malformed root, alone and in a folder. After the
 * upgrade both are read under those CIDs, `doctor` lists them, and `pin reencode` gives them roots
 * that kubo reads. The file is nearly all zeros, so it takes little room.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Client, createClient } from '../../src/client/index.ts';
import { writeSparse } from '../daemons/encoder-oracle.ts';
import { ipfsIn } from '../daemons/foreign-daemons.ts';
import { createCluster } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { createBlocks, partOf, storeLargeFile } from '../unit/content/formats/large-files.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const size = 2 ** 31 + 200;
const names = ['master-1', 'worker-1'];
const released = programOfCommit(releasedCommits['0.3.0']);
let program: string | undefined = released;
const cluster = await createCluster({ names, programOf: () => program });
const folder = join(cluster.dir, 'images');
const repo = join(cluster.dir, 'kubo');
const old = { file: '', folder: '' };

/** Runs a command on the master, with the program that the agents run. */
async function run(...words: string[]) {
  const args = [...words, '--json', '--data', cluster.node('master-1').data];
  const env = { XDG_CACHE_HOME: join(cluster.dir, 'cache') };
  // Release 0.3.0 needs minutes to add 2 GiB while another test runs.
  const how = { env, deadlineMs: 400_000 };
  const { exit, out, err } = await runCommand(program ?? cluster.program, args, how);
  expect(exit, out + err).toBe(0);
  return JSON.parse(out);
}

const clientOf = (name: string): Client =>
  createClient({ urls: [cluster.node(name).url], token: cluster.token(name) });

/** The worker has no copy, so it fetches what it serves. */
const ask = (path: string, init: { method?: string; range?: string } = {}): Promise<Response> =>
  fetch(`${cluster.node('worker-1').url}${path}`, {
    method: init.method ?? 'GET',
    headers: {
      authorization: `Bearer ${cluster.token('worker-1')}`,
      ...(init.range && { range: init.range }),
    },
  });

async function endInKubo(cid: string, path: string): Promise<string> {
  const car = join(cluster.dir, `${cid}.car`);
  await run('get', cid, '--car', '-o', car);
  await ipfsIn(repo, 'dag', 'import', car);
  return ipfsIn(repo, 'cat', '--offline', `--offset=${size - 4}`, `${cid}${path}`);
}

const listedByDoctor = async (): Promise<{ what: string; detail: string }[]> =>
  (await run('doctor')).findings.filter(({ what }: { what: string }) => what.startsWith('pin '));

beforeAll(async () => {
  mkdirSync(join(folder, 'old'), { recursive: true });
  writeSparse(join(folder, 'old/disk.img'), size);
  writeFileSync(join(folder, 'notes.txt'), 'two disks');
  cluster.startAll();
  await Promise.all([cluster.leader(), ipfsIn(repo, 'init', '--profile', 'test')]);
  const policy = ['--min', '1', '--max', '1', '--on', 'master-1'];
  old.folder = (await run('add', folder, ...policy, '--no-index')).cid;
  const own = ['--name', 'disk.img', '--label', 'owner=ann', '--public', '--expire-in', '30d'];
  old.file = (await run('pin', 'add', `${old.folder}/old/disk.img`, ...policy, ...own)).cid;
  await run('name', 'set', 'images', old.folder, '--keep', '1');
  await run('pin', 'rm', old.folder);
  for (const name of names) await cluster.signal(name, 'SIGTERM');
  program = undefined;
  cluster.startAll();
  await cluster.leader();
}, 600_000);
afterAll(() => cluster.stop());

test('ranges and sizes are read under the old CIDs, through a node without a copy', async () => {
  for (const at of [old.file, `${old.folder}/old/disk.img`]) {
    for (const route of ['/v1/content', '/ipfs'])
      for (const start of [0, 2 ** 31 - 50, size - 100]) {
        const range = `bytes=${start}-${start + 99}`;
        await expect
          .poll(async () => (await ask(`${route}/${at}`, { range })).status, { timeout: 60_000 })
          .toBe(206);
        const answer = await ask(`${route}/${at}`, { range });
        expect(answer.headers.get('content-range')).toBe(`${range.replace('=', ' ')}/${size}`);
        expect(Buffer.from(await answer.arrayBuffer())).toEqual(partOf(size, start, start + 100));
      }
    expect(await (await ask(`/v1/files/${at}`)).json()).toMatchObject({ bytes: size });
    const car = await ask(`/ipfs/${at}?format=car&entity-bytes=-4:*`);
    expect(
      Buffer.from(await car.arrayBuffer())
        .subarray(-4)
        .toString(),
    ).toBe('last');
  }
  expect(await (await ask(`/v1/content/${old.folder}?list=true`)).json()).toMatchObject({
    items: expect.arrayContaining([expect.objectContaining({ path: 'old/disk.img', bytes: size })]),
  });
});

test('the whole file is read under its old CID', async () => {
  const answer = await clientOf('master-1').getContent({ cid: old.file });
  const read = { bytes: 0, sum: 0 };
  for await (const chunk of answer.body ?? []) {
    read.bytes += chunk.length;
    read.sum = crc32(chunk, read.sum);
  }
  let sum = 0;
  for (let at = 0; at < size; at += 2 ** 24) sum = crc32(partOf(size, at, at + 2 ** 24), sum);
  expect(read).toEqual({ bytes: size, sum });
});

test('doctor lists both, and reencode gives them roots that kubo reads', async () => {
  expect(await listedByDoctor()).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ what: `pin ${old.file}` }),
      expect.objectContaining({
        what: `pin ${old.folder}`,
        detail: expect.stringContaining('old/disk.img'),
      }),
    ]),
  );
  const client = clientOf('master-1');
  const { name, min, max, on, labels, expiresAt } = await client.getPin({ cid: old.file });
  expect({ name, on, labels }).toEqual({
    name: 'disk.img',
    on: ['master-1'],
    labels: { owner: 'ann' },
  });

  expect((await run('pin', 'reencode')).pins).toHaveLength(2);
  const file = `${(await storeLargeFile(createBlocks().put, 'unixfs-v1-2025', size)).cid}`;
  // What kubo makes of the old root depends on the uninitialised bytes in it.
  expect(file).not.toBe(old.file);
  const kept = { name, min, max, on, labels, expiresAt };
  expect(await run('pin', 'status', 'disk.img')).toMatchObject({ cid: file, ...kept });
  expect(await client.getPin({ cid: old.file })).toMatchObject({ labels, on, expiresAt });
  const published = await client.listPublic();
  expect(published.pins.map(({ cid }) => cid).sort()).toEqual([file, old.file].sort());
  expect(published.names).toEqual([]);
  const [now, before] = (await client.getNameHistory({ name: 'images' })).versions;
  expect([now?.pin, before?.pin, before?.cid]).toEqual(['name', 'name', old.folder]);
  expect(await client.getPin({ cid: now?.cid ?? '' })).toMatchObject({ min, max, on });
  expect(await endInKubo(file, '')).toBe('last');
  expect(await endInKubo(now?.cid ?? '', '/old/disk.img')).toBe('last');

  expect(await listedByDoctor()).toEqual([]);
  expect(await run('pin', 'reencode')).toEqual({ pins: [], failed: [] });
});

test('add and sync now give the CIDs that reencode gave', async () => {
  const { cid } = await run('pin', 'status', 'disk.img');
  expect(await run('add', join(folder, 'old/disk.img'), '--no-index')).toMatchObject({ cid });
  const current = await clientOf('master-1').getName({ name: 'images' });
  expect(await run('sync', folder, 'images')).toMatchObject({ cid: current.cid, bytesSent: 0 });
});
