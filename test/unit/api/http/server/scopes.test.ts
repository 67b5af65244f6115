/** Walks every operation of /openapi.json with a token of each scope. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createHttpServer } from '#api/http/server/server.ts';
import type { Scope } from '#base/wire/trust/api-token.ts';
import { createTestAgent, token as ownToken } from '../test-agent.ts';

const cid = 'bafkreiddrcha4m5f4h4ynmujjp7yjkzmcb3ii2ri6xjzx2vclwywurfvvi';
const parameters: Record<string, string> = { cid, file: 'app.js', type: 'knowledge_graph' };
/** These two change something only for some bodies. */
const bodies: Record<string, object> = {
  '/api/dashboard/daemon/action': { daemon_name: 'ipfs', action: 'stop' },
  '/api/dashboard/cluster/action': { action: 'restart' },
};

/** Everything but GET that a read token may call. None of it changes anything. */
const queries = [
  'POST /api/dashboard/health/check',
  'POST /api/v0/ipfs/daemon/status',
  'POST /v1/search/vector',
];
/** It takes a one-time code in place of a token. */
const signIn = 'POST /ui/sign-in';
/** Without a valid grant they only lead to /ipfs/. */
const withGrant = ['GET /view/{grant}/{cid}', 'GET /view/{grant}/{cid}/{path}'];
const contentChanges = [
  'DELETE /pinning/pins/{requestid}',
  'DELETE /v1/index/{type}/{key}',
  'DELETE /v1/locks/{name}',
  'POST /v1/locks/{name}',
  'POST /v1/locks/{name}/renew',
  'DELETE /v1/names/{name}',
  'DELETE /v1/names/{name}/files/{path}',
  'DELETE /v1/names/{name}/follow',
  'DELETE /v1/pins/{cid}',
  'DELETE /v1/public/{cid}',
  'DELETE /v1/shares/{id}',
  'GET /v1/kubo/pins',
  'POST /pinning/pins',
  'POST /pinning/pins/{requestid}',
  'POST /v1/content',
  'POST /v1/index/{type}',
  'POST /v1/indexing/rebuild',
  'POST /v1/names/{name}/content',
  'POST /v1/names/{name}/files',
  'POST /v1/names/{name}/rollback',
  'POST /v1/pins',
  'POST /v1/pins/batch',
  'POST /v1/pins/retry',
  'POST /v1/pins/{cid}/verify',
  'POST /v1/shares',
  'PUT /v1/index/{type}/{key}',
  'PUT /v1/names/{name}',
  'PUT /v1/names/{name}/files/{path}',
  'PUT /v1/names/{name}/follow',
  'PUT /v1/pins/{cid}',
  'PUT /v1/public/{cid}',
];
const adminReads = [
  'GET /v1/adoption/leftovers/{name}',
  'GET /v1/api-tokens',
  'GET /v1/audit',
  'GET /v1/authority',
  'GET /v1/backup',
  'GET /v1/federation/service.json',
  'GET /v1/names/{name}/key',
  'GET /v1/network-keys',
  'GET /v1/s3-seed',
  'GET /v1/suspended',
  'GET /v1/tokens',
];

describe.each(['127.0.0.1', '0.0.0.0'])('listening on %s', (host) => {
  const agent = createTestAgent();
  const { tokens, owner, audit } = agent.access;
  const options = { host, port: 0, names: [], version: '0', onBug: () => undefined };
  const { server, close } = createHttpServer(agent, options);
  const create = (scope: Scope) => tokens.create({ scope, name: null, ttlMs: null }, owner, 1000);
  let operations: string[] = [];

  function call(token: string, operation: string, payload?: object) {
    const [method, path = ''] = operation.split(' ') as ['GET', string];
    return server.inject({
      method,
      url: path.replace(/\{(\w+)\}/g, (_, name) => parameters[name] ?? 'x'),
      headers: { authorization: `Bearer ${token}` },
      ...((payload ?? bodies[path]) && { payload: payload ?? bodies[path] }),
    });
  }

  /** The operations that answer this token with the status and the reason. */
  async function refused(token: string, status: number, reason: RegExp): Promise<string[]> {
    const found: string[] = [];
    for (const operation of operations) {
      const { statusCode, body } = await call(token, operation);
      if (statusCode !== 401 && statusCode !== 403) continue;
      expect([operation, statusCode, body]).toEqual([
        operation,
        status,
        expect.stringMatching(reason),
      ]);
      found.push(operation);
    }
    return found;
  }

  const changes = () =>
    operations.filter((one) => !/^GET /.test(one) && ![...queries, signIn].includes(one));
  const sorted = (...lists: string[][]) => [...new Set(lists.flat())].sort();

  beforeAll(async () => {
    const { paths } = (await call(ownToken, 'GET /openapi.json')).json();
    operations = Object.entries<object>(paths)
      .flatMap(([path, verbs]) => Object.keys(verbs).map((verb) => `${verb.toUpperCase()} ${path}`))
      .sort();
    expect(operations.length).toBeGreaterThan(90);
  });
  afterAll(close);

  test('a read token changes nothing', async () => {
    const { token } = await create('read');
    const proposals = agent.proposals.length;
    expect(await refused(token, 403, /has the scope read, and this needs (write|admin)/)).toEqual(
      sorted(changes(), contentChanges, adminReads),
    );
    expect(agent.proposals).toHaveLength(proposals);
    expect(await audit.list(0, 100)).toEqual([]);
  });

  test('a write token reaches content, but no membership, keys, daemons or backups', async () => {
    const { token } = await create('write');
    const beyondContent = changes().filter((one) => !contentChanges.includes(one));
    expect(await refused(token, 403, /has the scope write, and this needs admin/)).toEqual(
      sorted(beyondContent, adminReads),
    );
  });

  test('a write token cannot widen itself through the index', async () => {
    const { token, id } = await create('write');
    const [key, value] = [`$bw/api-token/${id}`, { scope: 'admin' }];
    const index = '/v1/index/content_metadata';
    const answers = [
      await call(token, `PUT ${index}/${encodeURIComponent(key)}`, value),
      await call(token, `DELETE ${index}/${encodeURIComponent(key)}`),
      await call(token, `POST ${index}`, { operations: [{ op: 'put', key, value }] }),
    ];
    for (const { body } of answers) expect(body).toContain('are reserved for the agents');
  });

  test("an admin token and the node's own token reach everything", async () => {
    for (const token of [(await create('admin')).token, ownToken])
      expect(await refused(token, 0, /./)).toEqual([]);
  });

  test("a revoked token reaches only the dashboard's files and its sign-in", async () => {
    const { token, id } = await create('admin');
    await tokens.revoke(id, owner, 1000);
    const open = ['GET /', 'GET /ui/{file}', 'GET /ui/node/{peerId}', signIn, ...withGrant];
    expect(await refused(token, 401, /was revoked at/)).toEqual(
      operations.filter((one) => !open.includes(one)),
    );
  });

  test('a sign-in code gives back the token that made it, once', async () => {
    const { token } = await create('admin');
    const { code } = (await call(token, 'POST /v1/sign-in-codes')).json();
    expect((await call('', signIn, { code: 'wrong' })).statusCode).toBe(401);
    expect((await call('', signIn, { code })).json()).toEqual({ token });
    expect((await call('', signIn, { code })).statusCode).toBe(401);
  });

  test('each change is recorded with its token and what it names, and no secret', async () => {
    const admin = await create('admin');
    const after = (await audit.list(0, 1000)).length;
    const made = (await call(admin.token, 'POST /v1/api-tokens', { scope: 'write' })).json();
    await call(made.token, 'POST /v1/pins/batch', { pin: [{ cid }] });
    await call(made.token, 'GET /v1/pins');
    await call(made.token, 'DELETE /v1/index/{type}/none');
    await call(ownToken, 'POST /api/dashboard/daemon/action');
    await call(ownToken, `DELETE /v1/api-tokens/${made.token}`);
    const { entries } = (await call(ownToken, `GET /v1/audit?after=${after}`)).json();
    expect(entries).toMatchObject([
      { token: { id: admin.id }, path: '/v1/api-tokens', subjects: [made.id], status: 201 },
      { token: { id: made.id, scope: 'write' }, method: 'POST', subjects: [cid], status: 200 },
      { token: { id: made.id }, path: '/v1/index/knowledge_graph/none', status: 404 },
      { token: { id: 'node:master-1' }, subjects: ['ipfs', 'stop'] },
      { path: `/v1/api-tokens/bwat_${made.id}_***`, status: 400 },
    ]);
    expect(JSON.stringify(entries)).not.toContain(made.token);
  });
});
