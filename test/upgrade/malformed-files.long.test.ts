/** Release 0.3.0 itself encodes a file of 2 GiB, and this build reads and adds all of it. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { writeSparse } from '../daemons/encoder-oracle.ts';
import { partOf } from '../unit/content/formats/large-files.ts';
import { size, useMalformedCluster } from './malformed-cluster.ts';

const { folder, old, run, clientOf } = await useMalformedCluster(async (path) => {
  mkdirSync(join(path, 'old'), { recursive: true });
  writeSparse(join(path, 'old/disk.img'), size);
  writeFileSync(join(path, 'notes.txt'), 'two disks');
  return [path];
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

test('add and sync give the CIDs that reencode gives', async () => {
  expect((await run('pin', 'reencode')).pins).toHaveLength(2);
  const { cid } = await run('pin', 'status', 'disk.img');
  expect(await run('add', join(folder, 'old/disk.img'), '--no-index')).toMatchObject({ cid });
  const current = await clientOf('master-1').getName({ name: 'images' });
  expect(await run('sync', folder, 'images')).toMatchObject({ cid: current.cid, bytesSent: 0 });
});
