/** All of the file of 2 GiB that release 0.3.0 has encoded is read, and added again. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { writeSparse } from '../daemons/encoder-oracle.ts';
import { partOf } from '../unit/content/ipld/large-files.ts';
import { first, openRecording, malformedBytes as size } from './recorded-clusters.ts';

const { cluster, facts, run, clientOf } = await openRecording('stopped-cluster-1');

beforeAll(async () => {
  cluster.startAll();
  await cluster.leader();
});
afterAll(cluster.stop);

test('the whole file is read under its old CID', async () => {
  const answer = await clientOf(first).getContent({ cid: facts.malformed.file });
  const read = { bytes: 0, sum: 0 };
  for await (const chunk of answer.body ?? []) {
    read.bytes += chunk.length;
    read.sum = crc32(chunk, read.sum);
  }
  let sum = 0;
  for (let at = 0; at < size; at += 2 ** 24) sum = crc32(partOf(size, at, at + 2 ** 24), sum);
  expect(read).toEqual({ bytes: size, sum });
});

test('add and sync give the CIDs that reencode gives', async () => {
  const folder = join(cluster.dir, 'images');
  mkdirSync(join(folder, 'old'), { recursive: true });
  writeSparse(join(folder, 'old/disk.img'), size);
  writeFileSync(join(folder, 'notes.txt'), 'two disks');
  expect((await run('pin', 'reencode')).pins).toHaveLength(2);
  const { cid } = await run('pin', 'status', 'disk.img');
  expect(await run('add', join(folder, 'old/disk.img'), '--no-index')).toMatchObject({ cid });
  const current = await clientOf(first).getName({ name: 'images' });
  expect(await run('sync', folder, 'images')).toMatchObject({ cid: current.cid, bytesSent: 0 });
});
