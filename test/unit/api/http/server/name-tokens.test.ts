/** Walks the route table of every port with a token for one name. */
import { hash } from 'node:crypto';
import { afterAll, describe, expect, test } from 'vitest';
import { createDialect as clusterDialect } from '#api/http/compat/cluster/dialect.ts';
import { createDialect as kuboDialect } from '#api/http/compat/kubo/dialect.ts';
import type { Route } from '#api/http/server/route.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import { apiTokenRows } from '#base/wire/trust/api-token.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { useNodes } from '../../../files/names/cluster.ts';
import { createTestAgent } from '../test-agent.ts';

const cid = 'bafkreiddrcha4m5f4h4ynmujjp7yjkzmcb3ii2ri6xjzx2vclwywurfvvi';
const refusal = 'reaches only the files of @app';

/** The routes that take the token's own name. */
const byName = [
  'GET /v1/content/{cid}',
  'GET /v1/content/{cid}/{*path}',
  'GET /v1/files/{cid}',
  'GET /v1/files/{cid}/{*path}',
  'GET /v1/names/{name}',
  'DELETE /v1/names/{name}/files/{*path}',
  'POST /v1/names/{name}/files',
  'PUT /v1/names/{name}/files/{*path}',
];
const confinedRpc = ['ls', 'stat', 'read', 'write', 'mkdir', 'cp', 'mv', 'rm', 'flush']
  .flatMap((verb) => [`files/${verb}`, `files/${verb}/{arg}`])
  .concat('version')
  .map((command) => `POST /api/v0/${command}`);
const ports = [
  { port: 'the HTTP port', dialect: undefined, byName, confined: [] },
  { port: "ipfs-cluster's API", dialect: clusterDialect, byName: [], confined: [] },
  { port: "kubo's RPC", dialect: kuboDialect, byName: [], confined: confinedRpc },
];

describe.each(ports)('$port', ({ dialect, byName, confined }) => {
  const agent = createTestAgent();
  const { tokens, owner } = agent.access;
  const options = { host: '0.0.0.0', port: 0, names: [], version: '0', onBug: () => undefined };
  const { server, routes, close } = createHttpServer(agent, options, dialect?.(agent, '0'));
  afterAll(close);

  /** The routes that check a token, and do not refuse this one for these parameters. */
  async function admitted(parameters: Record<string, string>): Promise<string[]> {
    const asked = { scope: 'write', name: null, only: 'app', ttlMs: null } as const;
    const { token } = await tokens.create(asked, owner, 1000);
    async function isRefused({ method, url }: Route): Promise<boolean> {
      const { statusCode, body } = await server.inject({
        method,
        url: url.replace(/\{\*?(\w+)\}/g, (_, name) => parameters[name] ?? 'x'),
        headers: { authorization: `Bearer ${token}` },
      });
      return statusCode === 403 && body.includes(refusal);
    }
    const found: string[] = [];
    for (const route of routes.filter(({ open }) => !open))
      if (!(await isRefused(route))) found.push(`${route.method} ${route.url}`);
    return found.sort();
  }

  test('its own name opens only the listed routes', async () => {
    expect(routes.length).toBeGreaterThan(15);
    expect(await admitted({ name: 'app', cid: '@app' })).toEqual([...byName, ...confined].sort());
  });

  test.each([
    { name: 'other', cid },
    { name: 'app-2', cid: '@app-2' },
    { name: 'ap', cid: `${cid}%2F@app%2F` },
  ])('the name $name and the CID $cid open none of them', async (parameters) => {
    expect(await admitted(parameters)).toEqual([...confined].sort());
  });
});

const nodeOf = useNodes();

async function setUp() {
  const node = nodeOf();
  const own = await node.store({ 'a/page.txt': 'mine' });
  const other = await node.store({ 'key.txt': 'theirs' });
  await node.set('app', own.root);
  await node.set('other', other.root);
  const made = await node.call('POST', '/v1/api-tokens', { scope: 'read', only: 'app' });
  const headers = { authorization: `Bearer ${made.body.token}` };
  const get = (url: string) => node.call('GET', url, undefined, headers);
  return { ...node, own, made: made.body, get };
}

test('it reads by path, but neither by its own CID nor above its root', async () => {
  const { own, get } = await setUp();
  expect((await get('/v1/files/@app/a')).body.entries).toMatchObject([{ name: 'page.txt' }]);
  expect((await get('/v1/files/@app%2Fa')).body.entries).toMatchObject([{ name: 'page.txt' }]);
  expect((await get(`/v1/files/${own.root}`)).status).toBe(403);
  expect((await get('/v1/files/@app%2F..%2F@other')).status).toBe(400);
  expect((await get('/v1/files/@app/@other')).status).toBe(404);
});

test('an earlier release, which hashes the token alone, finds no match in its row', async () => {
  const { bench, made } = await setUp();
  const at = { index: apiTokenRows.index, key: apiTokenRows.prefix + made.id };
  const row = queries['index.get'](bench.db, at)?.value;
  expect(row).toMatchObject({ only: 'app', sha256: expect.any(String) });
  expect(row).not.toMatchObject({ sha256: hash('sha256', made.token, 'hex') });
});

test('a row that has lost its limit grants nothing', async () => {
  const { bench, made, get } = await setUp();
  const at = { index: apiTokenRows.index, key: apiTokenRows.prefix + made.id };
  const { only: _, ...value } = Object(queries['index.get'](bench.db, at)?.value);
  bench.run({ type: 'index.put', ...at, value, expectedVersion: null });
  expect((await get('/v1/names/other')).status).toBe(401);
});

test('the listing shows the name, and an admin token takes none', async () => {
  const { call } = await setUp();
  expect((await call('GET', '/v1/api-tokens')).body.tokens).toMatchObject([{ only: 'app' }]);
  const { status, body } = await call('POST', '/v1/api-tokens', { scope: 'admin', only: 'app' });
  expect([status, body.detail]).toEqual([400, 'a token for one name has the scope read or write']);
});

test('it does not learn the name of another pin with the same content', async () => {
  const { call, store, set, get } = await setUp();
  const { root } = await store({ 'plan.txt': 'same' });
  await call('PUT', `/v1/pins/${root}`, { name: 'takeover' });
  await set('app', root);
  expect((await call('GET', '/v1/files/@app')).body.pinName).toBe('takeover');
  expect((await get('/v1/files/@app')).body).toMatchObject({ name: 'app', pinName: 'app' });
});
