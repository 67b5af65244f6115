/** API tokens and TLS on real agents, through the command line, the gateway and MCP. */
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { Agent, fetch, type RequestInit } from 'undici';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createCa } from '../certificates.ts';
import { type Cluster, createCluster, until as untilWith } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';

const dir = mkdtempSync(join(tmpdir(), 'bellwether-access-'));
const ca = createCa(dir);
const served = ca.issue('served', 'IP:127.0.0.1');
const dispatcher = new Agent({ connect: { ca: readFileSync(ca.certFile) } });
const names = ['master-1', 'worker-1', 'worker-2'];
let cluster: Cluster;

// biome-ignore lint/suspicious/noExplicitAny: answers are checked by the assertions
type Json = any;

const until = (what: string, holds: () => Promise<true | null>) =>
  untilWith(what, holds, { deadlineMs: 60_000 });
const urlOf = (name: string): string => cluster.node(name).url.replace('http:', 'https:');
const local = (name: string, ...words: string[]) =>
  runCommand(cluster.program, [...words, '--data', cluster.node(name).data]);
const remote = (name: string, token: string, ...words: string[]) =>
  runCommand(cluster.program, [
    ...words,
    '--url',
    urlOf(name),
    '--token',
    token,
    '--ca-file',
    ca.certFile,
  ]);

function ask(name: string, token: string, path: string, init: RequestInit = {}) {
  const headers = {
    authorization: `Bearer ${token}`,
    'content-type': 'application/json',
    ...init.headers,
  };
  return fetch(`${urlOf(name)}${path}`, { ...init, headers, dispatcher });
}
const statusOf = async (name: string): Promise<Json> =>
  (await ask(name, cluster.token(name), '/status')).json();

async function create(scope: string, more = {}, name = 'master-1'): Promise<Json> {
  const body = JSON.stringify({ scope, ...more });
  return (await ask(name, cluster.token(name), '/v1/api-tokens', { method: 'POST', body })).json();
}

beforeAll(async () => {
  cluster = await createCluster({
    names,
    logLevel: 'debug',
    configOf: () => ({ http: { tls: served } }),
  });
  cluster.startAll();
  const isReady = async (name: string) => (await ask(name, '', '/readyz').catch(() => null))?.ok;
  await until(
    'all are ready',
    async () => (await Promise.all(names.map(isReady))).every(Boolean) || null,
  );
});

afterAll(async () => {
  await dispatcher.destroy();
  await cluster.stop();
  rmSync(dir, { recursive: true });
});

test('a token from one node works on the others until it is revoked, and leaves a trail', async () => {
  const made = await local('worker-1', 'api-token', 'create', '--scope', 'write', '--name', 'ci');
  const token = made.out.trim();
  writeFileSync(join(dir, 'a.txt'), 'over TLS');
  const { cid } = jsonOf<Json>(
    await remote('worker-2', token, 'add', join(dir, 'a.txt'), '--json'),
  );
  const reader = (await create('read')).token;
  const authorization = `Basic ${btoa(`me:${reader}`)}`;
  const file = await ask('worker-2', '', `/ipfs/${cid}`, { headers: { authorization } });
  expect(await file.text()).toBe('over TLS');
  const pin = { method: 'POST', body: JSON.stringify({ cid }) };
  expect((await ask('master-1', reader, '/pinning/pins', pin)).status).toBe(403);
  expect((await ask('master-1', token, '/pinning/pins', pin)).status).toBe(202);
  expect(await remote('master-1', token, 'pause')).toMatchObject({
    exit: 6,
    err: expect.stringContaining('has the scope write, and this needs admin'),
  });

  const stream = await ask('worker-2', token, '/v1/events', {
    headers: { accept: 'text/event-stream' },
  });
  const streamEnds = expect(stream.text()).rejects.toThrow();
  expect((await local('master-1', 'api-token', 'revoke', token)).exit).toBe(0);
  const late = await ask('worker-2', token, `/v1/pins/${cid}`, { method: 'PUT', body: '{}' });
  expect([late.status, await late.text()]).toEqual([
    401,
    expect.stringContaining('was revoked at'),
  ]);
  await streamEnds;
  expect((await local('worker-2', 'api-token', 'ls')).out).toMatch(
    /ci +write +revoked .* node:worker-1 +never/,
  );
  // The late request is recorded if it arrived before worker-2 had applied the revocation.
  const refused = `(.* refused \\(no valid token\\) +Set the policy of the pin ${cid}\n)?`;
  expect((await local('worker-2', 'audit', '--by', 'ci')).out).toMatch(
    new RegExp(`\\(ci\\) +127.0.0.1 +done +Add content.* as ${cid}\n${refused}$`),
  );
});

test('a request that began before the revocation of its token changes nothing', async () => {
  const cid = 'bafkreiddrcha4m5f4h4ynmujjp7yjkzmcb3ii2ri6xjzx2vclwywurfvvi';
  const { token, id } = await create('admin');
  const { port } = (await statusOf('master-1')).mcp;
  const tool = { name: 'add_content', arguments: { name: 'late', text: 'late' } };
  const changes: [method: string, url: string, body: object | string][] = [
    ['POST', '/v1/api-tokens', { scope: 'admin', name: 'late' }],
    ['POST', '/v1/content?name=late', 'late'],
    ['PUT', `/v1/pins/${cid}`, { name: 'late' }],
    ['POST', '/pinning/pins', { cid, name: 'late' }],
    ['PUT', '/v1/index/knowledge_graph/late', {}],
    ['POST', '/api/dashboard/daemon/action', { daemon_name: 'ipfs', action: 'stop' }],
    [
      'POST',
      `https://127.0.0.1:${port}/mcp`,
      { jsonrpc: '2.0', id: 1, method: 'tools/call', params: tool },
    ],
  ];
  const begun = changes.map(([method, url, body]) => {
    const isUpload = typeof body === 'string';
    const text = isUpload ? body : JSON.stringify(body);
    const headers = {
      authorization: `Bearer ${token}`,
      accept: 'application/json, text/event-stream',
      'content-type': isUpload ? 'application/octet-stream' : 'application/json',
    };
    const sent = request(new URL(url, urlOf('master-1')), {
      method,
      headers,
      ca: readFileSync(ca.certFile),
    });
    // The node also closes the connections of a revoked token.
    const answer = once(sent, 'response')
      .then(([response]) => textOf(response))
      .catch(() => 'closed');
    const isSent = new Promise((resolve) => sent.write(text.slice(0, -1), resolve));
    return { isSent, answer, end: () => sent.end(text.slice(-1)) };
  });
  const own = (path: string, init?: RequestInit) =>
    ask('master-1', cluster.token('master-1'), path, init);
  await Promise.all(begun.map(({ isSent }) => isSent));
  await until(
    'the upload runs',
    async () => (await (await own('/v1/tasks')).text()).includes('"running"') || null,
  );
  expect((await own(`/v1/api-tokens/${id}`, { method: 'DELETE', body: '{}' })).ok).toBe(true);
  for (const { end } of begun) end();
  for (const { answer } of begun) expect.soft(await answer).toMatch(/was revoked at|^closed$/);
  for (const path of ['/v1/api-tokens', '/v1/pins', '/v1/index/knowledge_graph'])
    expect(await (await own(path)).text()).not.toContain('"late"');
});

test('only a master creates admin tokens, which outlast a rotation of the CA key', async () => {
  expect(await create('admin', {}, 'worker-1')).toMatchObject({ code: 'role-not-certified' });
  const { token } = await create('admin', { ttlSeconds: '1h' });
  const post = (path: string) => ask('master-1', token, path, { method: 'POST', body: '{}' });
  expect((await post('/v1/authority/rotate')).ok).toBe(true);
  await until(
    'the old key is retired',
    async () => (await post('/v1/authority/retire')).ok || null,
  );
  for (const name of names) expect((await ask(name, token, '/v1/audit')).status).toBe(200);
});

test('MCP speaks TLS, and its tools have the scope of the token', async () => {
  const { mcp } = await statusOf('worker-1');
  async function add(scope: string): Promise<string> {
    const client = new Client({ name: 'test', version: '0' });
    onTestFinished(() => client.close());
    await client.connect(
      new StreamableHTTPClientTransport(new URL(`https://127.0.0.1:${mcp.port}/mcp`), {
        requestInit: { headers: { authorization: `Bearer ${(await create(scope)).token}` } },
        fetch: (url, init) => fetch(url, { ...(init as RequestInit), dispatcher }) as never,
      }),
    );
    const input = { name: 'm.txt', text: 'from MCP' };
    return JSON.stringify(await client.callTool({ name: 'add_content', arguments: input }));
  }
  expect(await add('read')).toContain('has the scope read');
  expect(await add('write')).toContain('bafk');
});

test('a renewed certificate is served, local commands trust it under any name, and a bad one is not', async () => {
  const untrusted = await runCommand(cluster.program, ['leader', '--url', urlOf('worker-1')]);
  expect(untrusted).toMatchObject({ exit: 6, err: expect.stringContaining('--ca-file') });

  const renewed = createCa(dir, 'other-ca').issue('renewed', 'DNS:elsewhere.test');
  copyFileSync(renewed.keyFile, served.keyFile);
  copyFileSync(renewed.certFile, served.certFile);
  const says = (text: string, ...words: string[]) =>
    until(text, async () => (await local('worker-1', ...words)).out.includes(text) || null);
  await says('has a new TLS certificate', 'events');
  expect((await remote('worker-1', 'x', 'leader')).err).toContain('is not accepted');

  writeFileSync(served.keyFile, '');
  await says('the old certificate stays', 'status');
  await cluster.signal('worker-2', 'SIGTERM');
  cluster.start('worker-2');
  const log = () => readFileSync(cluster.node('worker-2').logFile, 'utf8');
  await until('the start is refused', async () => log().includes('ended: 2') || null);
  expect(log()).toMatch(/http.tls.keyFile: .*served.key holds no whole private key/);
});
