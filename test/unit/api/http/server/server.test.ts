import type { FastifyRequest } from 'fastify';
import { afterEach, describe, expect, test } from 'vitest';
import { createAccess } from '#api/http/server/access.ts';
import { problemKinds } from '#api/http/server/problem.ts';
import { createHttpServer, type HttpServer } from '#api/http/server/server.ts';
import { AgentError, type ErrorCode } from '#base/error.ts';
import { createTestAgent, token } from '../test-agent.ts';

const open: HttpServer[] = [];
afterEach(async () => {
  for (const port of open.splice(0)) await port.close();
});

function portOf(
  agent = createTestAgent(),
  options: { host?: string; names?: string[]; openProbes?: boolean } = {},
) {
  const bugs: unknown[] = [];
  const port = createHttpServer(agent, {
    host: '127.0.0.1',
    names: [],
    ...options,
    port: 0,
    version: '0.0.0-test',
    onBug: (error) => bugs.push(error),
  });
  open.push(port);
  return { agent, port, bugs, server: port.server };
}

const auth = { authorization: `Bearer ${token}` };

describe('probes answer by status code', () => {
  test('livez, readyz and leader', async () => {
    const { agent, server } = portOf();
    expect((await server.inject('/livez')).statusCode).toBe(200);
    expect((await server.inject('/readyz')).statusCode).toBe(200);
    expect((await server.inject('/leader')).statusCode).toBe(200);
    agent.unmet = ['leader-known'];
    agent.answer = { acting: false, leader: null, term: 4, since: null, reason: 'no leader' };
    const ready = await server.inject('/readyz');
    expect([ready.statusCode, ready.json()]).toEqual([
      503,
      { ready: false, unmet: ['leader-known'], mode: 'normal', degradedReason: null },
    ]);
    const leader = await server.inject('/leader');
    expect([leader.statusCode, leader.json()]).toEqual([503, agent.answer]);
    const head = await server.inject({ method: 'HEAD', url: '/leader' });
    expect([head.statusCode, head.body]).toEqual([503, '']);
  });

  test('a node that is not ready and knows no leader is alive all the same', async () => {
    const { agent, server } = portOf();
    agent.unmet = ['member', 'leader-known', 'catalog-replayed'];
    agent.answer = { acting: false, leader: null, term: 4, since: null, reason: 'no leader' };
    // Nothing that may hang or fail is asked for it.
    agent.status = () => new Promise(() => undefined);
    agent.metrics = () => Promise.reject(new Error('no metrics'));
    expect((await server.inject('/livez')).statusCode).toBe(200);
    expect((await server.inject('/readyz')).statusCode).toBe(503);
  });

  test('load balancers ask with OPTIONS, and people with a slash at the end', async () => {
    const { agent, server } = portOf();
    const ask = async (method: 'GET' | 'OPTIONS', url: string) => {
      const { statusCode, body } = await server.inject({ method, url });
      return [statusCode, body === ''];
    };
    for (const path of ['/livez', '/readyz', '/leader', '/safe-to-stop', '/status']) {
      expect([path, await ask('GET', `${path}/`)]).toEqual([path, [200, false]]);
      expect([path, await ask('OPTIONS', path)]).toEqual([path, [200, true]]);
    }
    agent.answer = { acting: false, leader: null, term: 4, since: null, reason: 'no leader' };
    expect(await ask('OPTIONS', '/leader')).toEqual([503, true]);
    expect(await ask('OPTIONS', '/leader/')).toEqual([503, true]);
  });
});

describe('the port for administration is open neither to the network nor to any web page', () => {
  const put = (headers: Record<string, string>) => ({
    method: 'PUT' as const,
    url: '/v1/index/embeddings/k',
    headers,
    payload: { a: 1 },
  });

  test('a write needs the token, the status on loopback does not', async () => {
    const { server } = portOf();
    expect((await server.inject('/status')).statusCode).toBe(200);
    const without = await server.inject(put({}));
    expect([without.statusCode, without.json().code]).toEqual([401, 'unauthorized']);
    expect(without.headers['www-authenticate']).toBe('Bearer');
    const wrong = await server.inject(put({ authorization: 'Bearer nope' }));
    expect([wrong.statusCode, wrong.json().detail]).toEqual([
      401,
      expect.stringContaining('wrong'),
    ]);
    expect((await server.inject(put(auth))).statusCode).toBe(200);
  });

  test('beyond loopback every path needs it, unknown ones too', async () => {
    const { server } = portOf(createTestAgent(), { host: '0.0.0.0' });
    for (const url of ['/livez', '/status', '/nowhere', '/openapi.json'])
      expect((await server.inject({ url, headers: { host: 'localhost' } })).statusCode).toBe(401);
    const headers = { host: 'localhost', ...auth };
    expect((await server.inject({ url: '/livez', headers })).statusCode).toBe(200);
  });

  test.each([
    ['evil.example', 403],
    ['evil.example:9099', 403],
    ['127.0.0.1.evil.example', 403],
    ['10.0.0.7', 403],
    ['localhost:9099', 200],
    ['127.0.0.1:9099', 200],
    ['[::1]:9099', 200],
    ['Node7.Flock:80', 401],
    ['node7.flock.', 401],
    ['a b', 403],
  ])('Host %s answers %i', async (host, status) => {
    const { server } = portOf(createTestAgent(), { names: ['node7.flock'] });
    expect((await server.inject({ url: '/status', headers: { host } })).statusCode).toBe(status);
    const withToken = await server.inject({ url: '/status', headers: { host, ...auth } });
    expect(withToken.statusCode).toBe(status === 401 ? 200 : status);
  });

  test('the name that the port listens on is one of ours', async () => {
    const { server } = portOf(createTestAgent(), { host: 'm1.example' });
    const ask = async (host: string) =>
      (await server.inject({ url: '/status', headers: { host, ...auth } })).statusCode;
    expect([await ask('m1.example:9099'), await ask('evil.example')]).toEqual([200, 403]);
  });

  test('opened probes answer everybody under any name, and nothing else does', async () => {
    const { server } = portOf(createTestAgent(), { host: '0.0.0.0', openProbes: true });
    const ask = async (method: 'GET' | 'HEAD' | 'OPTIONS' | 'POST', url: string) => {
      const { statusCode } = await server.inject({ method, url, headers: { host: 'm1.example' } });
      return `${method} ${url} ${statusCode}`;
    };
    for (const url of ['/livez', '/readyz', '/leader', '/leader/', '/metrics?a=b'])
      for (const method of ['GET', 'HEAD', 'OPTIONS'] as const)
        expect(await ask(method, url)).toMatch(/ 20[04]$/);
    for (const url of ['/status', '/safe-to-stop', '/openapi.json', '/leaders', '/v1/members'])
      expect(await ask('GET', url)).toBe(`GET ${url} 403`);
    expect(await ask('POST', '/leader')).toBe('POST /leader 403');
  });

  test.each(['0.0.0.0', '::'])('on %s the address that was called is a name', async (host) => {
    const { access } = createTestAgent();
    const { check } = createAccess({ host, names: [], token, access, openProbes: false });
    const called = host === '::' ? '::ffff:10.0.0.7' : '10.0.0.7';
    const to = (address: string) =>
      check(
        {
          method: 'PUT',
          url: '/',
          headers: { host: `${address}:9099`, ...auth },
          socket: { localAddress: called },
        } as FastifyRequest,
        { kind: 'write' },
      );
    expect(await to('10.0.0.7')).toBe(access.owner);
    await expect(to('10.0.0.8')).rejects.toThrow(/10\.0\.0\.8/);
  });

  test.each([
    [{ origin: 'http://evil.example' }, 403],
    [{ origin: 'null' }, 403],
    [{ 'sec-fetch-site': 'cross-site' }, 403],
    [{ 'sec-fetch-site': 'same-site' }, 403],
    [{ 'sec-fetch-site': 'same-origin', origin: 'http://localhost:80' }, 200],
    [{ 'sec-fetch-site': 'same-origin', origin: 'https://localhost:80' }, 200],
    [{ origin: 'https://evil.example' }, 403],
    [{}, 200],
  ])('a write with %j answers %i', async (headers, status) => {
    const { server } = portOf();
    const given = { host: 'localhost:80', ...auth, ...headers } as Record<string, string>;
    expect((await server.inject(put(given))).statusCode).toBe(status);
  });

  test("a leecher's port refuses every write and says where to send it", async () => {
    const { agent, port, server } = portOf(createTestAgent({ role: 'leecher' }));
    const writes = port.routes.filter(({ access }) => access === 'write');
    expect(writes.length).toBeGreaterThan(6);
    for (const { method, url } of writes) {
      const path = url.replace('{type}', 'embeddings').replace(/\{\w+\}/g, 'x');
      const answer = await server.inject({ method, url: path, headers: auth });
      // The Pinning Service API has its own error format.
      const { error, code = error.reason.toLowerCase(), detail = error.details } = answer.json();
      expect([path, answer.statusCode, code]).toEqual([path, 403, 'forbidden']);
      expect(detail).toContain('leader at http://127.0.0.1:9099 on master-1');
    }
    expect(agent.proposals).toEqual([]);
    expect((await server.inject({ url: '/v1/index/embeddings', headers: auth })).statusCode).toBe(
      200,
    );
  });

  test("a leecher's refusal of a request about itself does not advise to resend it unchanged", async () => {
    const { agent, server } = portOf(createTestAgent({ role: 'leecher' }));
    const detailOf = async (method: 'POST' | 'PUT' | 'DELETE', url: string) =>
      (await server.inject({ method, url, headers: auth })).json().detail;
    expect(await detailOf('PUT', '/v1/drains/l1')).toMatch(/name the node .*: drain NAME$/);
    expect(await detailOf('DELETE', '/v1/drains/l1')).toMatch(/name the node .*: undrain NAME$/);
    const turn = { url: '/v1/safe-to-stop', headers: auth };
    expect((await server.inject({ method: 'POST', ...turn })).statusCode).toBe(200);
    expect((await server.inject({ method: 'DELETE', ...turn })).statusCode).toBe(200);
    const leave = { method: 'POST', url: '/v1/leave', headers: auth } as const;
    expect((await server.inject(leave)).statusCode).toBe(200);
    expect(agent.operations.asked).toEqual([
      { reserveMs: 60_000 },
      { stay: true },
      { leave: true, force: false, owner: 'unknown' },
    ]);
  });
});

describe('errors are problem documents', () => {
  test.each(
    Object.entries(problemKinds).map(([code, kind]) => [code as ErrorCode, kind.status] as const),
  )('%s is %i', async (code, status) => {
    const { agent, server, bugs } = portOf();
    agent.failNext = new AgentError(code, 'the text');
    const answer = await server.inject({
      method: 'PUT',
      url: '/v1/index/embeddings/k',
      headers: auth,
      payload: {},
    });
    expect(answer.statusCode).toBe(status);
    expect(answer.headers['content-type']).toContain('application/problem+json');
    expect(answer.json()).toMatchObject({ type: 'about:blank', status, code });
    expect(answer.headers['retry-after'] !== undefined).toBe(
      problemKinds[code].retryAfterS !== null,
    );
    expect(bugs.length).toBe(code === 'internal' ? 1 : 0);
  });

  test('an internal error reveals no stack and no inner text', async () => {
    const { agent, server, bugs } = portOf();
    agent.failNext = new TypeError('cannot read secret of undefined');
    const answer = await server.inject({
      method: 'DELETE',
      url: '/v1/index/embeddings/k',
      headers: auth,
    });
    expect([answer.statusCode, answer.json().code]).toEqual([500, 'internal']);
    expect(answer.body).not.toContain('secret');
    expect(answer.body).not.toContain('at ');
    expect(bugs).toHaveLength(1);
  });

  test.each([
    ['bad JSON', { payload: '{"a":', headers: { 'content-type': 'application/json' } }, 'JSON'],
    ['a list', { payload: '[1]', headers: { 'content-type': 'application/json' } }, 'body'],
    ['no body', {}, 'body'],
    [
      'another type',
      { payload: 'a=b', headers: { 'content-type': 'text/plain' } },
      'it takes application/json',
      415,
    ],
  ])('%s in a body is 400, or 415, and names it', async (_, extra, named, status = 400) => {
    const { server } = portOf();
    const answer = await server.inject({
      method: 'PUT',
      url: '/v1/index/embeddings/k',
      ...extra,
      headers: { ...auth, ...('headers' in extra ? extra.headers : {}) },
    });
    expect([answer.statusCode, answer.json().code]).toEqual([status, 'bad-request']);
    expect(answer.json()).toMatchObject({ status, detail: expect.stringContaining(named) });
  });

  test.each([
    ['PUT', '/v1/index/embeddings/k', 'application/octet-stream'],
    ['POST', '/v1/pins', 'Application/X-Tar; a=b'],
    ['POST', '/v1/content?name=x', 'application/json'],
  ] as const)('%s %s takes no %s, which other paths take', async (method, url, type) => {
    const { agent, server, bugs } = portOf();
    const headers = { ...auth, 'content-type': type };
    const answer = await server.inject({ method, url, headers, payload: '{"a":1}' });
    expect([answer.statusCode, answer.json().code]).toEqual([415, 'bad-request']);
    expect([agent.proposals, bugs]).toEqual([[], []]);
  });

  test.each([
    ['POST', '/v1/content?name=x', 'application/octet-stream'],
    ['PUT', '/v1/index/embeddings/k', 'application/json'],
  ] as const)('%s %s takes no compressed body', async (method, url, type) => {
    const { agent, server } = portOf();
    const ask = (encoding: string) => {
      const headers = { ...auth, 'content-type': type, 'content-encoding': encoding };
      return server.inject({ method, url, headers, payload: '{"a":1}' });
    };
    const answer = await ask('gzip');
    expect([answer.statusCode, answer.json().code]).toEqual([415, 'bad-request']);
    expect(answer.json().detail).toContain('Content-Encoding: got gzip. It takes identity');
    expect([agent.proposals, agent.stored.size]).toEqual([[], 0]);
    expect((await ask('identity')).statusCode).toBeLessThan(300);
  });

  test.each([
    ['/v1/index/nope', 'path.type: got "nope"', 'embeddings'],
    ['/v1/index/embeddings?limit=0', 'query.limit: got', 'at least 1'],
    ['/v1/index/embeddings?limit=9999', 'query.limit: got', '1000'],
    [
      '/v1/index/embeddings/k?consistency=strong',
      'query.consistency: got "strong"',
      'linearizable',
    ],
    ['/v1/content/nonsense', 'cid: got "nonsense"', 'bafy'],
  ])('GET %s names field, value and what it takes', async (url, field, takes) => {
    const { server } = portOf();
    const answer = await server.inject({ url, headers: auth });
    expect(answer.statusCode).toBe(400);
    expect(answer.json().detail).toContain(field);
    expect(answer.json().detail).toContain(takes);
  });

  test('an unknown field is named with those that exist', async () => {
    const { server } = portOf();
    const answer = await server.inject({
      method: 'POST',
      url: '/v1/pins',
      headers: auth,
      payload: { cid: 'x', minimum: 3 },
    });
    expect(answer.json().detail).toContain('"minimum"');
    expect(answer.json().detail).toContain('min, max');
  });

  test.each([
    ['PUT', '/v1/index/embeddings/k?expected_version=3', 'timeoutMs, expectedVersion'],
    ['GET', '/v1/index/embeddings/k?consistancy=linearizable', 'consistency, timeoutMs'],
    ['DELETE', '/v1/pins/bafy?version=3', 'timeoutMs, expectedVersion'],
    ['GET', '/v1/pins?stale=true', 'after, limit'],
    ['POST', '/v1/content?name=x&copies=5', 'name, min, max'],
    ['GET', '/v1/content/bafy?lst=true', 'list'],
    ['GET', '/v1/events?since=5', 'after, limit'],
    ['GET', '/v1/members?role=master', 'none'],
    ['POST', '/v1/leader/transfer?to=worker-1', 'none'],
  ] as const)('%s %s is refused, and what there is is named', async (method, url, known) => {
    const { agent, server } = portOf();
    const payload = method === 'PUT' ? { payload: { a: 1 } } : {};
    const answer = await server.inject({ method, url, headers: auth, ...payload });
    expect([answer.statusCode, answer.json().detail]).toEqual([
      400,
      expect.stringMatching(`^query: Unrecognized key.*takes ${known}`),
    ]);
    expect(agent.proposals).toEqual([]);
  });

  test.each([
    ['DELETE', '/v1/pins/bafy', { expectedVersion: 3 }, 'body: got {"expectedVersion":3}. '],
    ['POST', '/v1/authority/rotate', { force: true }, 'body: got {"force":true}. '],
    ['POST', '/v1/leader/transfer', { target: 'a' }, 'body: .*"target"; it takes to, dryRun'],
    [
      'POST',
      '/v1/index/embeddings',
      { operations: [{ op: 'rm', key: 'a', value: {} }] },
      'body.operations.0: .*"value"; it takes op, key, expectedVersion',
    ],
    ['PUT', '/v1/pins/bafy', { labels: { ['k'.repeat(64)]: '' } }, 'body.labels.k+: .*at most 63'],
    [
      'PUT',
      '/v1/pins/bafy',
      { expiresAt: '2999-01-01' },
      'expiresAt: got "2999-01-01".*Z, or null',
    ],
  ] as const)('%s %s with %j says what it takes, and does nothing', async (...asked) => {
    const [method, url, payload, told] = asked;
    const { agent, server } = portOf();
    const answer = await server.inject({ method, url, headers: auth, payload });
    expect([answer.statusCode, answer.json().detail]).toEqual([400, expect.stringMatching(told)]);
    expect(answer.json().errors).toHaveLength(1);
    expect(agent.proposals).toEqual([]);
  });

  test.each(['min=', 'min=0x2', 'max=1e1', 'bytes=', 'bytes=1e3', 'min=1&min=2'])(
    'an upload with %s is refused, and nothing is stored',
    async (query) => {
      const { agent, server } = portOf();
      const headers = { ...auth, 'content-type': 'application/octet-stream' };
      const url = `/v1/content?name=a&${query}`;
      const answer = await server.inject({ method: 'POST', url, headers, payload: 'x' });
      const told = expect.stringMatching(/^query\.\w+: got .* It takes a whole number$/);
      expect([answer.statusCode, answer.json().detail]).toEqual([400, told]);
      expect(agent.stored.size).toBe(0);
    },
  );

  test('the list of locks takes no parameter, so none is ignored', async () => {
    const { server } = portOf();
    const answer = await server.inject({
      url: '/v1/locks?consistency=linearizable',
      headers: auth,
    });
    expect([answer.statusCode, answer.json().detail]).toEqual([
      400,
      'query: Unrecognized key: "consistency"; it takes none',
    ]);
  });

  test('an unknown path is 404', async () => {
    const { server } = portOf();
    const answer = await server.inject({ method: 'PUT', url: '/nowhere' });
    expect([answer.statusCode, answer.json().code]).toEqual([404, 'not-found']);
    expect(answer.json().detail).toContain('PUT /nowhere');
  });

  test.each([
    ['PUT', '/status', 'GET, HEAD, OPTIONS'],
    ['POST', '/leader', 'GET, HEAD, OPTIONS'],
    ['PATCH', '/v1/pins/bafy?a=b', 'GET, HEAD, PUT, DELETE, OPTIONS'],
    ['POST', '/v1/content/bafy/a/b', 'GET, HEAD, OPTIONS'],
    ['GET', '/v1/leader/transfer', 'POST, OPTIONS'],
    ['GET', '/api/dashboard/daemon/action', 'POST, OPTIONS'],
  ] as const)('%s %s is 405 and names the verbs, as OPTIONS does', async (method, url, allow) => {
    const { server } = portOf();
    const answer = await server.inject({ method, url });
    expect([answer.statusCode, answer.headers.allow]).toEqual([405, allow]);
    expect(answer.json().detail).toContain(allow);
    if (url === '/status' || url === '/leader') return;
    const options = await server.inject({ method: 'OPTIONS', url });
    expect([options.statusCode, options.headers.allow, options.body]).toEqual([204, allow, '']);
  });

  test.each(['/a/b%20c.txt', ''])('a GET of files%s in a name names the reads', async (below) => {
    const answer = await portOf().server.inject({ url: `/v1/names/home/files${below}?a=b` });
    const { code, detail } = answer.json();
    expect([answer.statusCode, code]).toEqual([405, 'bad-request']);
    expect(detail).toContain(`GET /v1/content/@home${below} reads a file`);
    expect(detail).toContain(`GET /v1/files/@home${below} lists a folder`);
  });

  test.each([
    ['DELETE', '/v1/index/embeddings/k', 404],
    ['POST', '/v1/leader/transfer', 200],
    ['POST', '/api/dashboard/health/check', 200],
    ['POST', '/api/v0/ipfs/daemon/status', 200],
    ['PUT', '/v1/index/embeddings/k', 400],
  ] as const)('%s %s without a body is %i, whether a type is named or not', async (...asked) => {
    const [method, url, status] = asked;
    const { server } = portOf();
    for (const type of [{}, { 'content-type': 'application/json' }]) {
      const answer = await server.inject({ method, url, headers: { ...auth, ...type } });
      expect([type, answer.statusCode]).toEqual([type, status]);
    }
  });

  test('a body above the limit is 413', async () => {
    const { server } = portOf();
    const answer = await server.inject({
      method: 'PUT',
      url: '/v1/index/embeddings/k',
      headers: auth,
      payload: { text: 'x'.repeat(1024 * 1024) },
    });
    expect([answer.statusCode, answer.json().code]).toEqual([413, 'too-large']);
  });
});

describe('the description', () => {
  test('names every route of the server with its fields', async () => {
    const { port, server } = portOf();
    const document = (await server.inject('/openapi.json')).json();
    for (const { url, method, query, body, streams } of port.routes) {
      const operation = document.paths[url.replace('{*', '{')]?.[method.toLowerCase()];
      expect(operation, `${method} ${url}`).toBeDefined();
      expect(operation.summary).not.toBe('');
      const names = operation.parameters.map(({ name }: { name: string }) => name);
      for (const [, name] of url.matchAll(/\{\*?(\w+)\}/g)) expect(names).toContain(name);
      if (query) expect(names.length).toBeGreaterThan(0);
      if (body || streams) expect(Object.keys(operation.requestBody.content)).not.toEqual([]);
    }
    const paths = Object.keys(document.paths);
    expect(paths).toContain('/openapi.json');
    const limit = document.paths['/v1/pins'].get.parameters.find(
      ({ name }: { name: string }) => name === 'limit',
    );
    expect(limit.schema).toMatchObject({ type: 'integer', minimum: 1, maximum: 1000 });
    const put = document.paths['/v1/pins/{cid}'].put;
    expect(put.requestBody.content['application/json'].schema).toMatchObject({});
    const { content } = document.paths['/v1/content/{cid}'].get.responses[200];
    expect(content).toMatchObject({
      'application/octet-stream': {},
      'application/json': { schema: { $ref: '#/components/schemas/ContentListing' } },
    });
    expect(document.components.schemas.ContentListing.properties.items.type).toBe('array');
    expect(content['application/octet-stream'].schema.format).toBe('binary');
    expect(JSON.stringify(document.components.schemas.ContentListing)).not.toContain(
      'additionalProperties',
    );
    // A program that was made from it sends the token where it is wanted, if it has one.
    const { '/v1/pins': pins, '/api/dashboard/daemon/action': action } = document.paths;
    expect([pins.post.security, pins.get.security, action.post.security]).toEqual([
      [{ token: ['write'] }],
      [{ token: ['read'] }],
      [{}, { token: ['read'] }],
    ]);
    expect(document.paths['/v1/content'].post.requestBody.content).toHaveProperty([
      'application/x-tar',
    ]);
  });
});

test('metrics hold those of the agent and of the port', async () => {
  const { server } = portOf();
  await server.inject('/livez');
  const text = (await server.inject('/metrics')).body;
  expect(text).toContain('bellwether_up 1');
  expect(text).toContain('bellwether_http_requests_total{route="GET /livez",status="200"} 1');
  expect(text).toContain('bellwether_http_request_seconds_bucket{le="+Inf",route="GET /livez"} 1');
});

test('a port in use is named', async () => {
  const first = portOf().port;
  const { port } = await first.listen();
  const second = createHttpServer(createTestAgent(), {
    host: '127.0.0.1',
    port,
    names: [],
    version: '0',
    onBug: () => undefined,
  });
  open.push(second);
  await expect(second.listen()).rejects.toMatchObject({
    code: 'port-in-use',
    message: expect.stringContaining(String(port)),
  });
});

test('a route that takes no node refuses the name of another, and ignores other parameters', async () => {
  const { agent, server } = portOf();
  Object.assign(agent, { peerId: () => 'peer-1', nameOf: () => 'm1' });
  const paths = [
    '/livez',
    '/readyz',
    '/readyz/',
    '/readyz/ipfs',
    '/leader',
    '/metrics',
    '/safe-to-stop',
    '/v1/locks',
  ];
  for (const path of paths) {
    const answer = await server.inject({ url: `${path}?node=m2`, headers: auth });
    expect([answer.statusCode, answer.json().detail], path).toEqual([
      400,
      expect.stringContaining('ask that machine'),
    ]);
  }
  for (const url of ['/livez?node=m1', '/readyz?verbose=1'])
    expect((await server.inject(url)).statusCode, url).toBe(200);
  expect((await server.inject('/?node=m2')).statusCode).not.toBe(400);
});
