/** What a caller is told by raw bytes: also when they are no request, or never a whole one. */
import { connect } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { afterEach, expect, test, vi } from 'vitest';
import { createHttpServer, type HttpServer } from '#api/http/server/server.ts';
import { AgentError } from '#base/error.ts';
import { createTestAgent, token } from '../test-agent.ts';

// The tests count timers, so the server's background loops must set none.
vi.mock('#base/system/reconcile-loop.ts', () => ({
  createReconcileLoop: () => ({ start: vi.fn(), stop: vi.fn(), trigger: vi.fn() }),
}));

const opened: HttpServer[] = [];
afterEach(async () => {
  vi.useRealTimers();
  for (const port of opened.splice(0)) await port.close();
});

async function open(host = '127.0.0.1') {
  const agent = createTestAgent();
  const onBug = (error: unknown): void => {
    throw error;
  };
  const port = createHttpServer(agent, {
    host,
    port: 0,
    names: [],
    readToken: 'auto',
    version: '0',
    onBug,
  });
  opened.push(port);
  return { agent, at: (await port.listen()).port };
}

/** Sends the bytes, closes the own side if told to, and reads until the agent closes. */
function ask(at: number, bytes: string, closes = false): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port: at, allowHalfOpen: true });
    let text = '';
    socket.setEncoding('latin1');
    socket.on('data', (chunk: string) => {
      text += chunk;
    });
    socket.on('end', () => socket.destroy());
    // A reset after the answer is one way to close.
    socket.on('error', () => socket.destroy());
    socket.on('close', () => resolve(text));
    socket.write(bytes);
    if (closes) socket.end();
  });
}

const head = (line: string, ...more: string[]): string =>
  `${[line, 'Host: localhost', ...more].join('\r\n')}\r\n\r\n`;

test('a client that has half-closed its connection still gets a slow answer', async () => {
  const { agent, at } = await open();
  const { status } = agent;
  agent.status = async () => {
    await wait(50);
    return status();
  };
  const text = await ask(at, head('GET /status HTTP/1.1'), true);
  expect(text).toMatch(/^HTTP\/1\.1 200 OK\r\n[\s\S]*"master-1"/);
});

test('a client that has half-closed its connection gets no event stream', async () => {
  const { agent, at } = await open();
  const text = await ask(at, head('GET /v1/events HTTP/1.1', 'Accept: text/event-stream'), true);
  expect(text).toContain('200 OK');
  while (agent.listeners > 0) await wait(5);
});

const close = 'Connection: close';
test.each<[string, number, string, string]>([
  ['no HTTP', 400, 'hello\r\n\r\n', 'not an HTTP request'],
  ['an unknown method', 400, head('FOO /status HTTP/1.1'), 'method'],
  ['long headers', 413, head('GET / HTTP/1.1', `X: ${'x'.repeat(20_000)}`), '16384 bytes'],
  ['a path that is badly escaped', 400, head('GET /v1/pins/%zz HTTP/1.1', close), '%zz'],
  ['a path of other bytes', 400, head('GET /%c0%af HTTP/1.1', close), '%c0%af'],
  ['no host', 403, `GET /livez HTTP/1.1\r\n${close}\r\n\r\n`, 'Host'],
])('%s is a problem document with %i', async (_, status, bytes, named) => {
  const { at } = await open();
  const text = await ask(at, bytes);
  expect(text).toMatch(new RegExp(`^HTTP/1\\.1 ${status} [\\s\\S]*application/problem\\+json`));
  const problem = JSON.parse(text.slice(text.indexOf('\r\n\r\n')));
  expect(problem).toMatchObject({ type: 'about:blank', status, code: expect.any(String) });
  expect(problem.detail).toContain(named);
});

test('a probe by HTTP/1.0 needs no host', async () => {
  const { at } = await open();
  expect(await ask(at, 'GET /leader HTTP/1.0\r\n\r\n')).toMatch(/^HTTP\/1.1 200 /);
  const strange = 'GET /leader HTTP/1.0\r\nHost: evil.example\r\n\r\n';
  expect(await ask(at, strange)).toMatch(/^HTTP\/1.1 403 /);
});

test('beyond loopback a bad path tells nothing without the token', async () => {
  const { at } = await open('0.0.0.0');
  expect(await ask(at, head('GET /%zz HTTP/1.1', close))).toContain('HTTP/1.1 401');
});

test('bytes that are no request get no answer while another request waits for its own', async () => {
  const { agent, at } = await open();
  agent.status = () => new Promise(() => undefined);
  const text = await ask(at, `${head('GET /status HTTP/1.1')}%%%%\r\n\r\n`);
  expect(text).toBe('');
});

test('an expectation that nobody knows changes nothing', async () => {
  const { at } = await open();
  const text = await ask(at, head('GET /livez HTTP/1.1', 'Expect: miracles', close));
  expect(text).toContain('HTTP/1.1 200');
});

test('a body that drips is ended, a stream may take its time', async () => {
  const { agent, at } = await open();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const auth = `Authorization: Bearer ${token}`;
  const put = ['PUT /v1/index/embeddings/k HTTP/1.1', 'X-Other: 1', 'Content-Length: 9'] as const;
  const slow = ask(at, `${head(...put, auth, 'Content-Type: application/json')}{`);
  const type = 'Content-Type: application/octet-stream';
  const post = 'POST /v1/content?name=a&min=1 HTTP/1.1';
  let over = false;
  const stream = ask(at, `${head(post, auth, type, 'Content-Length: 9')}{`).then((text) => {
    over = true;
    return text;
  });
  while (vi.getTimerCount() < 2) await new Promise(setImmediate);
  vi.advanceTimersByTime(60_000);
  expect(await slow).toMatch(/^HTTP\/1\.1 400 [\s\S]*incomplete after 60 s/);
  expect([over, agent.proposals]).toEqual([false, []]);
  await opened[0]?.close();
  expect(await stream).not.toContain('incomplete');
});

test('on every route, only an upload may take longer than a minute', async () => {
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: vi.fn() };
  const port = createHttpServer(createTestAgent(), { ...options, readToken: 'auto' });
  opened.push(port);
  // No route may answer by itself.
  const arrived = vi.fn();
  port.server.addHook('onRequest', (_request, _reply, _done) => void arrived());
  const { port: at } = await port.listen();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const asked = port.routes.map(({ method, url, streams }) => {
    const line = `${method} ${url.replace(/\{.*?\}/g, 'x')} HTTP/1.1`;
    return { line, streams, answer: ask(at, `${head(line, 'Content-Length: 9')}{`) };
  });
  while (arrived.mock.calls.length < asked.length) await new Promise(setImmediate);
  vi.advanceTimersByTime(60_000);
  for (const { line, streams, answer } of asked)
    if (!streams) expect(await answer, line).toMatch(/^HTTP\/1\.1 (400|422) /);
  await port.close();
  const uploads = asked.filter(({ streams }) => streams);
  for (const { line, answer } of uploads) expect(await answer, line).toBe('');
  expect(uploads.map(({ line }) => line)).toContain('POST /v1/names/x/content HTTP/1.1');
});

test('what still comes after the answer to an upload is read for a minute, no longer', async () => {
  const { agent, at } = await open();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  let refuse = (): void => undefined;
  agent.add = () =>
    new Promise((_, reject) => {
      refuse = () => reject(new AgentError('disk-full', 'no room'));
    });
  const begun = vi.spyOn(agent, 'add');
  const auth = `Authorization: Bearer ${token}`;
  const type = 'Content-Type: application/octet-stream';
  const post = 'POST /v1/content?name=a HTTP/1.1';
  const answer = ask(at, `${head(post, auth, type, 'Content-Length: 9')}{`);
  const turn = () => new Promise(setImmediate);
  while (begun.mock.calls.length === 0) await turn();
  vi.advanceTimersByTime(60_000);
  refuse();
  while (vi.getTimerCount() === 0) await turn();
  vi.advanceTimersByTime(60_000);
  expect(await answer).toContain('HTTP/1.1 507');
});

test("an event stream goes on although its request's body never ends", async () => {
  const { agent, at } = await open();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const type = 'Accept: text/event-stream';
  let over = false;
  void ask(at, head('GET /v1/events HTTP/1.1', type, 'Content-Length: 1')).then(() => {
    over = true;
  });
  const turns = async (): Promise<void> => {
    for (let i = 0; i < 5; i++) await new Promise(setImmediate);
  };
  while (agent.listeners === 0) await turns();
  await turns();
  vi.advanceTimersByTime(60_000);
  await turns();
  expect([over, agent.listeners]).toEqual([false, 1]);
});

test.each([
  ['bytes 5-9/10', 400],
  ['bytes 0-4/10', 400],
  ['bytes 0-4/*', 400],
  ['bytes 0-4/5', 201],
])('an upload with Content-Range %s is answered with %i', async (range, status) => {
  const { agent, at } = await open();
  const begun = vi.spyOn(agent, 'add');
  const type = 'Content-Type: application/octet-stream';
  const more = [`Authorization: Bearer ${token}`, type, `Content-Range: ${range}`, close];
  const post = head('POST /v1/content?name=a HTTP/1.1', 'Content-Length: 5', ...more);
  expect(await ask(at, `${post}12345`)).toContain(`HTTP/1.1 ${status}`);
  expect(begun.mock.calls.length).toBe(status === 201 ? 1 : 0);
});
