/** Real agents that index in a real OpenSearch, with the real embedding model. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { FileHits, IndexingStatus, IndexTotals } from '#search/api.ts';
import { type Cluster, createCluster, until } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { createOpenSearch } from './server.ts';

process.env.BELLWETHER_INDEX_EMBEDDER = 'local';

const names = ['master-1', 'master-2', 'master-3', 'leecher-1'];
const server = await createOpenSearch();
let cluster: Cluster;
let notes = '';

const cli = (name: string, ...words: string[]) =>
  runCommand(cluster.program, [...words, '--data', cluster.node(name).data]);

function request(path: string): Promise<Response> {
  const headers = { authorization: `Bearer ${cluster.token('leecher-1')}` };
  return fetch(`${cluster.node('leecher-1').url}${path}`, { headers });
}
const get = async <T>(path: string): Promise<T> => (await request(path)).json() as Promise<T>;

async function add(name: string, files: Record<string, string>): Promise<string> {
  const folder = join(cluster.dir, name);
  mkdirSync(folder);
  for (const [path, text] of Object.entries(files)) writeFileSync(join(folder, path), text);
  return jsonOf<{ cid: string }>(await cli('master-2', 'add', folder, '--wait', '--json')).cid;
}

function untilIndexing(what: string, holds: (now: IndexingStatus) => boolean) {
  const now = async (): Promise<IndexingStatus | null> => {
    const { indexing } = await get<{ indexing?: IndexingStatus }>('/status');
    return indexing && holds(indexing) ? indexing : null;
  };
  return until(what, now, { deadlineMs: 120_000, seen: () => get('/v1/indexing') });
}
const untilIndexed = (files: number) =>
  untilIndexing(`${files} files`, ({ pending, indexed }) => pending === 0 && indexed === files);

async function found(query: string): Promise<string[]> {
  const answer = await get<FileHits>(
    `/v1/search?consistency=linearizable&timeoutMs=30000&q=${query}`,
  );
  expect(answer).toMatchObject({ notice: null, staleMs: 0 });
  return answer.hits.map(({ name }) => name);
}

const documents = async (query: object = { exists: { field: 'cid' } }): Promise<number> =>
  (await server.call<{ count: number }>('POST', '/bellwether-*/_count', { query })).count;

async function restartWith(index: object): Promise<void> {
  const running = names.filter((name) => cluster.node(name).running());
  await Promise.all(running.map((name) => cluster.signal(name, 'SIGTERM')));
  for (const name of names) {
    const file = join(cluster.dir, `${name}.yaml`);
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), index }));
  }
  cluster.startAll();
  await cluster.leader();
}

const hasOwnIndex = (name: string): boolean => existsSync(join(cluster.node(name).data, 'search'));

beforeAll(async () => {
  cluster = await createCluster({ names });
  cluster.startAll();
  await Promise.all([server.start(), cluster.voters(3)]);
  await cluster.leader();
});
afterAll(() => Promise.all([cluster.stop(), server.remove()]));

test('a change of the engine builds the index from the stored results, and deletes the local one', async () => {
  notes = await add('notes', {
    'cats.md': `# Cats\n\n${'Kittens purr and chase mice. '.repeat(20)}See [bread](food.html).`,
    'food.html': '<h1>Baking</h1><p>Knead the dough, and put it in a hot oven.</p>',
  });
  await untilIndexed(2);
  expect(await found('dough&mode=text')).toEqual(['food.html']);
  expect(hasOwnIndex('leecher-1')).toBe(true);
  const rows = () => get<{ entries: unknown[] }>('/v1/index/embeddings?derived=true');
  const { entries } = await rows();
  await restartWith({ engine: 'opensearch', opensearch: { url: server.url } });
  expect(await found('dough&mode=text')).toEqual(['food.html']);
  expect(await found('feline pets&mode=semantic&limit=1')).toEqual(['cats.md']);
  expect([await documents(), (await rows()).entries]).toEqual([7, entries]);
  expect(await get(`/v1/search/text?cid=${notes}&path=food.html`)).toMatchObject({
    text: expect.stringContaining('Knead'),
  });
  expect(await get(`/v1/graph/neighbors?node=${notes}/cats.md`)).toMatchObject({
    edges: [{ to: `${notes}/food.html` }],
  });
  const { totals } = await get<{ totals: IndexTotals }>('/v1/indexing');
  expect(totals.collections).toMatchObject([{ dimensions: 384, vectors: 2 }]);
  expect(names.filter(hasOwnIndex)).toEqual([]);
});

test('while OpenSearch is down, adds go on, indexing waits, and search says why', async () => {
  await server.kill();
  const cid = await add('space', { 'moon.txt': 'The rocket reached orbit.' });
  const cause = `OpenSearch at ${server.url}: connect ECONNREFUSED`;
  await untilIndexing('the reason', ({ waiting }) => waiting?.includes(cause) === true);
  const refused = await request('/v1/search?q=dough');
  expect([refused.status, await refused.text()]).toEqual([503, expect.stringContaining(cause)]);
  expect((await cli('leecher-1', 'index', 'status')).out).toContain(cause);
  expect((await request(`/v1/graph/neighbors?node=${notes}`)).status).toBe(200);
  expect((await cli('leecher-1', 'get', `${cid}/moon.txt`, '-o', '-')).out).toContain('rocket');
  expect(await cli('master-2', 'pin', 'rm', notes)).toMatchObject({ exit: 0 });
  // The next leader has to find what is left to do.
  await cluster.signal(await cluster.leader(), 'SIGKILL');
  await cluster.leader();
  await server.start();
  expect(await untilIndexed(1)).toMatchObject({ waiting: null });
  expect([await found('rocket'), await found('dough&mode=text')]).toEqual([['moon.txt'], []]);
  expect([await documents(), await documents({ term: { cid } })]).toEqual([4, 4]);
});

test('a deleted index is built again', async () => {
  const [name] = Object.keys(await server.call<object>('GET', '/bellwether-*'));
  await server.call('DELETE', `/${name}`);
  expect(await found('rocket')).toEqual(['moon.txt']);
});

test('the embedded engine takes over again', async () => {
  await server.kill();
  await restartWith({});
  expect(await found('spacecraft')).toEqual(['moon.txt']);
});
