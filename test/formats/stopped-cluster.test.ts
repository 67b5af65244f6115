/**
 * Three nodes that release 0.3.0 has left are upgraded together. They have a name with repeated
 * blocks and empty files, and a file of 2 GiB with that release's malformed root.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ipfsIn } from '../daemons/foreign-daemons.ts';
import { addFile } from '../e2e/pins.ts';
import { writePackage } from '../e2e/releases.ts';
import { blocksOf, storedBlocks } from '../e2e/stored-blocks.ts';
import { createBlocks, partOf, storeLargeFile } from '../unit/content/ipld/large-files.ts';
import { first, malformedBytes, openRecording, patience } from './recorded-clusters.ts';

const programs = new Map<string, string>();
const { cluster, facts, run, clientOf } = await openRecording('stopped-cluster-1', {
  programOf: (name) => programs.get(name),
  logLevel: 'info',
});
const { names, versions, files, malformed: old } = facts;

beforeAll(async () => {
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leader();
});
afterAll(cluster.stop);

const holdersOf = (cid: string): string[] =>
  names.filter((name) => blocksOf(cid, [storedBlocks(cluster.node(name).data)]) !== null);

test('every copy outlasts a collection and is verified, and the cluster takes writes', async () => {
  await run('gc');
  const copies = async () =>
    (await clientOf(first).listPins()).pins.filter(({ verified, min }) => (verified ?? 0) < min);
  await expect.poll(copies, patience).toEqual([]);
  await run('gc');
  for (const cid of versions) {
    expect(holdersOf(cid)).toEqual(names);
    await run('pin', 'verify', cid);
  }
  for (const [cid, text] of Object.entries(files)) {
    expect(holdersOf(cid).length).toBeGreaterThanOrEqual(2);
    expect(await (await ask(`/v1/content/${cid}`)).text()).toBe(text);
  }
  const changes = [{ type: 'put' as const, path: 'new.txt', text: 'upgraded' }];
  await clientOf('worker-1').editNameFiles({ name: 'site', body: { changes } });
  const history = await clientOf(first).getNameHistory({ name: 'site' });
  expect(history.versions.slice(1).map(({ cid }) => cid)).toEqual(versions.toReversed());
  expect(await (await ask('/v1/content/@site/changed')).text()).toBe('version 3');
  for (const { logFile } of cluster.nodes)
    expect(readFileSync(logFile, 'utf8')).not.toMatch(/possession-failed|was damaged/);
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
  return ipfsIn(repo, 'cat', '--offline', `--offset=${malformedBytes - 4}`, `${cid}${path}`);
}

const listedByDoctor = async (): Promise<{ what: string; detail: string }[]> =>
  (await run('doctor')).findings.filter(({ what }: { what: string }) => what.startsWith('pin '));

test('ranges and sizes are read under the old CIDs, through a node without a copy', async () => {
  for (const at of [old.file, `${old.folder}/old/disk.img`]) {
    for (const route of ['/v1/content', '/ipfs'])
      for (const start of [0, 2 ** 31 - 50, malformedBytes - 100]) {
        const range = `bytes=${start}-${start + 99}`;
        await expect
          .poll(async () => (await ask(`${route}/${at}`, { range })).status, { timeout: 60_000 })
          .toBe(206);
        const answer = await ask(`${route}/${at}`, { range });
        expect(answer.headers.get('content-range')).toBe(
          `${range.replace('=', ' ')}/${malformedBytes}`,
        );
        expect(Buffer.from(await answer.arrayBuffer())).toEqual(
          partOf(malformedBytes, start, start + 100),
        );
      }
    expect(await (await ask(`/v1/files/${at}`)).json()).toMatchObject({ bytes: malformedBytes });
    const car = await ask(`/ipfs/${at}?format=car&entity-bytes=-4:*`);
    expect(
      Buffer.from(await car.arrayBuffer())
        .subarray(-4)
        .toString(),
    ).toBe('last');
  }
  expect(await (await ask(`/v1/content/${old.folder}?list=true`)).json()).toMatchObject({
    items: expect.arrayContaining([
      expect.objectContaining({ path: 'old/disk.img', bytes: malformedBytes }),
    ]),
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
  const client = clientOf(first);
  const { name, min, max, on, labels, expiresAt } = await client.getPin({ cid: old.file });
  expect({ name, on, labels }).toEqual({
    name: 'disk.img',
    on: [first],
    labels: { owner: 'ann' },
  });

  expect((await run('pin', 'reencode')).pins).toHaveLength(2);
  const file = `${(await storeLargeFile(createBlocks().put, 'unixfs-v1-2025', malformedBytes)).cid}`;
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

test('a member that reports release 0.6 is refused until it is upgraded', async () => {
  const advice = 'upgrade node by node to 0.7.0 first, or stop all nodes and upgrade them together';
  const folder = join(cluster.dir, 'older');
  writePackage(cluster, folder, '0.6.0');
  await cluster.signal('worker-1', 'SIGTERM');
  programs.set('worker-1', join(folder, 'dist/bellwether.mjs'));
  cluster.start('worker-1');
  const incident = { code: 'release-too-old', text: expect.stringContaining(advice) };
  const incidents = async () => (await cluster.status(first))?.incidents;
  await expect.poll(incidents, patience).toContainEqual(expect.objectContaining(incident));
  const ownLog = () => readFileSync(cluster.node('worker-1').logFile, 'utf8');
  await expect.poll(ownLog, patience).toContain(advice);
  await addFile(cluster, first, 2, 2, 1000);
  const appliedBy = async (name: string) => (await cluster.status(name))?.log.appliedIndex ?? 0;
  const applied = await appliedBy(first);
  await expect
    .poll(() => cluster.status('worker-1'), patience)
    .toHaveProperty('election.leader', null);
  expect(await appliedBy('worker-1')).toBeLessThan(applied);

  await cluster.signal('worker-1', 'SIGTERM');
  programs.delete('worker-1');
  cluster.start('worker-1');
  await expect.poll(() => appliedBy('worker-1'), patience).toBeGreaterThanOrEqual(applied);
  await expect.poll(incidents, patience).not.toContainEqual(expect.objectContaining(incident));
});
