/** Search results as content: who holds and reads them, and what a restore makes of them. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';
import { dimensions, startEmbedder } from './embedder.ts';

// biome-ignore lint/suspicious/noExplicitAny: answers are checked by the assertions
type Json = any;

const deadline = { timeout: 60_000, interval: 100 };

test('results stay out of the log and the listings, and come back with a backup', async () => {
  const embedder = await startEmbedder();
  const names = ['master-1', 'worker-1', 'witness-1'];
  const restored = ['master-8', 'master-9'];
  const cluster = await createCluster({
    names: [...names, ...restored],
    bare: restored,
    env: embedder.env,
    configOf: (name) => ({ index: { serve: name !== 'master-1' } }),
  });
  onTestFinished(cluster.stop);
  const cli = (name: string, ...words: string[]) =>
    runCommand(cluster.program, [...words, '--data', cluster.node(name).data]);
  async function call(name: string, path: string, body?: object): Promise<Json> {
    const authorization = `Bearer ${cluster.token(name)}`;
    const headers = { authorization, 'content-type': 'application/json' };
    const how = body && { method: 'POST', body: JSON.stringify(body) };
    return (await fetch(`${cluster.node(name).url}${path}`, { headers, ...how })).json();
  }
  const rows = async (name: string, kind: string, type = 'content_metadata'): Promise<Json[]> =>
    (await call(name, `/v1/index/${type}?consistency=linearizable&prefix=$bw/${kind}`)).entries;
  const search = (name: string) => call(name, '/v1/search?q=walrus&mode=text');
  const found = { hits: [{ path: 'a.txt' }], notice: null };
  for (const name of names) cluster.start(name);
  await cluster.voters(3);
  await cluster.leader();

  const folder = join(cluster.dir, 'notes');
  mkdirSync(folder);
  writeFileSync(join(folder, 'a.txt'), `${'Many words. '.repeat(600)} A walrus.`);
  const { cid } = jsonOf<{ cid: string }>(await cli('master-1', 'add', folder, '--json'));
  await expect.poll(() => rows('witness-1', 'pack/'), deadline).toHaveLength(2);
  const packs = (await rows('worker-1', 'pack/')).map(({ key }) => key.split('/')[3]);
  for (const pack of packs)
    await expect
      .poll(() => call('master-1', `/v1/pins/${pack}`), deadline)
      .toMatchObject({ verified: 2 });
  expect([await rows('witness-1', 'text/'), await rows('witness-1', '', 'embeddings')]).toEqual([
    [],
    [],
  ]);
  expect((await call('witness-1', '/status')).indexing).toMatchObject({ indexed: 1, pending: 0 });
  const [, last] = await rows('worker-1', 'text/');
  expect(last.value.body).toContain('walrus');
  const entry = `/v1/index/content_metadata/${encodeURIComponent(last.key)}`;
  expect(await call('worker-1', entry)).toMatchObject(last);
  expect(await call('worker-1', '/v1/pins?limit=1')).toMatchObject({ pins: [{ cid }] });
  expect((await call('worker-1', '/v1/pins')).pins).toHaveLength(1);
  expect((await call('worker-1', '/v1/index/content_metadata')).entries).toMatchObject([
    { key: cid },
  ]);
  expect((await call('master-1', '/status')).replication).toMatchObject({ pins: 1 });
  for (const name of names) {
    const shown = [await call(name, '/v1/tasks'), await call(name, '/v1/events?last=100')];
    for (const pack of packs) expect(JSON.stringify(shown)).not.toContain(pack);
  }
  expect(await call('master-1', '/v1/pins', { cid, name: `$bw/pack/${cid}` })).toMatchObject({
    status: 400,
  });

  // master-1 passes its queries on.
  expect(await search('master-1')).toMatchObject(found);
  const [chunk] = await rows('worker-1', '', 'embeddings');
  const vector = Array(dimensions).fill(1);
  const query = { vector, collection: '$bw/fake', filter: { start: chunk.value.start } };
  expect((await call('master-1', '/v1/search/vector', query)).hits).toContainEqual(
    expect.objectContaining({ key: chunk.key, value: chunk.value }),
  );
  expect((await call('master-1', `/v1/graph/neighbors?node=${cid}`)).edges).toHaveLength(1);
  expect(await call('master-1', `/v1/search/text?cid=${cid}&path=no`)).toMatchObject({
    status: 404,
  });
  expect(existsSync(join(cluster.node('master-1').data, 'search'))).toBe(false);

  const whole = join(cluster.dir, 'whole.backup');
  const small = join(cluster.dir, 'small.backup');
  expect(jsonOf(await cli('master-1', 'backup', whole, '--with-blocks', '--json'))).toMatchObject({
    pins: 1,
  });
  await cli('master-1', 'backup', small, '--catalog-only');
  await cli('master-1', 'pin', 'rm', cid);
  await expect.poll(() => rows('witness-1', 'p'), deadline).toEqual([]);
  for (const pack of packs)
    expect(await call('witness-1', `/v1/pins/${pack}`)).toMatchObject({ status: 404 });
  await Promise.all(names.map((name) => cluster.signal(name, 'SIGTERM')));

  async function restore(name: string, file: string): Promise<void> {
    expect(await cli(name, 'restore', file, '--name', name)).toMatchObject({ exit: 0 });
    cluster.start(name);
    await cluster.leader();
  }
  const embedded = embedder.texts.length;
  await restore('master-8', whole);
  await expect.poll(() => search('master-8'), deadline).toMatchObject(found);
  expect(embedder.texts).toHaveLength(embedded);
  await cluster.signal('master-8', 'SIGTERM');

  // Without blocks the results are lost. They are made again once the content is back.
  await restore('master-9', small);
  await expect
    .poll(() => search('master-9'), deadline)
    .toMatchObject({ hits: [], notice: expect.stringContaining('2 cannot be read') });
  await cli('master-9', 'add', folder);
  await expect.poll(() => search('master-9'), deadline).toMatchObject(found);
});
