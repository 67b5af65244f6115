/**
 * Files with the malformed root of release 0.3.0 are read under their CIDs, `doctor` lists them, and
 * `pin reencode` gives them roots that kubo reads. Their blocks come as a CAR, which spares the
 * hashing of 2 GiB; malformed-files.long.test.ts has the release encode them.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { importFolderNode } from '../../src/content/formats/unixfs-import.ts';
import { ipfsIn } from '../daemons/foreign-daemons.ts';
import { carBytes } from '../unit/content/dag-blocks.ts';
import {
  createBlocks,
  partOf,
  storeAsReleased,
  storeLargeFile,
} from '../unit/content/formats/large-files.ts';
import { size, useMalformedCluster } from './malformed-cluster.ts';

const { cluster, old, run, clientOf } = await useMalformedCluster(async (path) => {
  const { put, blocks } = createBlocks();
  const image = await storeAsReleased(put, 'unixfs-v1-2025', size);
  const inner = await importFolderNode(put, new Map([['disk.img', image]]));
  await importFolderNode(put, new Map([['old', inner]]));
  writeFileSync(`${path}.car`, carBytes([...blocks.values()].reverse()));
  return ['--car', `${path}.car`];
});
const repo = join(cluster.dir, 'kubo');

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
  await ipfsIn(repo, 'init', '--profile', 'test');
  expect(await endInKubo(file, '')).toBe('last');
  expect(await endInKubo(now?.cid ?? '', '/old/disk.img')).toBe('last');

  expect(await listedByDoctor()).toEqual([]);
  expect(await run('pin', 'reencode')).toEqual({ pins: [], failed: [] });
});
