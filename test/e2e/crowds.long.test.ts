/** Sixteen clients on three nodes ask for more than a limit allows. Exactly so many succeed. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { namesMax } from '#cluster/catalog/names/names.ts';
import { sharesMax } from '#files/publish/shares/rules.ts';
import { type Cluster, createCluster, until } from './cluster.ts';
import { type Answer, send } from './requests.ts';

const nodes = ['master-1', 'master-2', 'worker-1'];
let cluster: Cluster;

function ask(client: number, request: string, body: object | string): Promise<Answer> {
  const node = nodes[client % nodes.length] ?? '';
  return send({ url: cluster.node(node).url, token: cluster.token(node) }, request, { body });
}

/** Each client goes on until it is refused. Resolves with the successes and the refusals' codes. */
async function crowd(request: (client: number, count: number) => Promise<Answer>) {
  let made = 0;
  const ends = Array.from({ length: 16 }, async (_, client) => {
    for (let count = 0; ; count++, made++) {
      const { ok, json } = await request(client, count);
      if (!ok) return json.code === 'too-large' ? json.code : json.detail;
    }
  });
  const refusals = [...new Set(await Promise.all(ends))];
  return { made, refusals };
}

beforeAll(async () => {
  cluster = await createCluster({ names: nodes, configOf: () => ({ index: { enabled: false } }) });
  cluster.startAll();
  await cluster.voters(3);
  const put = async () => (await ask(0, 'PUT /v1/names/home/files/a.txt', 'text')).ok || null;
  await until('a name is made', put, { deadlineMs: 60_000 });
});
afterAll(() => cluster?.stop());

test('shares of one name and of a file in it', async () => {
  const share = (client: number) =>
    ask(client, 'POST /v1/shares', {
      path: client % 2 ? '@home' : '@home/a.txt',
      ttlSeconds: '1h',
    });
  expect(await crowd(share)).toEqual({ made: sharesMax, refusals: ['too-large'] });
});

test('API tokens', async () => {
  const create = (client: number) => ask(client, 'POST /v1/api-tokens', { scope: 'read' });
  expect(await crowd(create)).toEqual({ made: 500, refusals: ['too-large'] });
});

test('names, made by edits and by moves', async () => {
  function create(client: number, count: number): Promise<Answer> {
    const name = `n${client}-${count}`;
    if (client % 2) return ask(client, `PUT /v1/names/${name}/files/a.txt`, name);
    return ask(client, `PUT /v1/names/${name}`, { cid: '@home' });
  }
  expect(await crowd(create)).toEqual({ made: namesMax - 1, refusals: ['too-large'] });
});
