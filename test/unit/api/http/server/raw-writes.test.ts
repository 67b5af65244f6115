/** Index writes over a raw socket: bad bodies, split and pipelined requests, half-closed clients. */

import { connect } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { afterEach, describe, expect, test } from 'vitest';
import { createHttpServer, type HttpServer } from '#api/http/server/server.ts';
import { AgentError } from '#base/error.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { createTestAgent, type TestAgent, token } from '../test-agent.ts';

const opened: HttpServer[] = [];
afterEach(async () => {
  for (const port of opened.splice(0)) await port.close();
});

async function open(role?: Role) {
  const agent: TestAgent = createTestAgent({ role });
  const bugs: unknown[] = [];
  const onBug = (error: unknown): void => void bugs.push(error);
  const port = createHttpServer(agent, {
    host: '127.0.0.1',
    port: 0,
    names: [],
    readToken: 'auto',
    version: '0.0.0',
    onBug,
  });
  opened.push(port);
  return { agent, bugs, at: (await port.listen()).port };
}

interface Parts {
  readonly line?: string;
  readonly headers?: readonly string[];
  readonly body?: string;
}

/** A plain write; `headers` are added to it. */
function requestOf({ line, headers = [], body = '{"n":1}' }: Parts): string {
  const lines = [
    line ?? 'PUT /v1/index/embeddings/k1 HTTP/1.1',
    'Host: 127.0.0.1:9099',
    `Authorization: Bearer ${token}`,
    'Content-Type: application/json',
    `Content-Length: ${Buffer.byteLength(body)}`,
    ...headers,
  ];
  return `${lines.join('\r\n')}\r\n\r\n${body}`;
}

interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Takes whole answers from the start of `text`, with Content-Length only. */
function answersIn(text: string): Answer[] {
  const answers: Answer[] = [];
  for (let rest = text; ;) {
    const end = rest.indexOf('\r\n\r\n');
    if (end < 0) return answers;
    const [line = '', ...lines] = rest.slice(0, end).split('\r\n');
    const headers = Object.fromEntries(
      lines.map((each) => [
        each.slice(0, each.indexOf(':')).toLowerCase(),
        each.slice(each.indexOf(':') + 1).trim(),
      ]),
    );
    const to = end + 4 + Number(headers['content-length']);
    if (!(to <= rest.length)) return answers;
    answers.push({ status: Number(line.slice(9, 12)), headers, body: rest.slice(end + 4, to) });
    rest = rest.slice(to);
  }
}

/** Writes the pieces one after the other on one connection and reads so many answers. */
function exchange(at: number, pieces: readonly string[], count: number): Promise<Answer[]> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port: at, noDelay: true });
    let text = '';
    socket.setEncoding('latin1');
    socket.on('data', (chunk: string) => {
      text += chunk;
      const answers = answersIn(text);
      if (answers.length >= count) {
        socket.destroy();
        resolve(answers);
      }
    });
    socket.on('error', reject);
    socket.on('close', () => reject(new Error(`closed after ${JSON.stringify(text)}`)));
    const next = (i: number): void => {
      if (i < pieces.length) socket.write(pieces[i] as string, () => setImmediate(next, i + 1));
    };
    socket.on('connect', () => next(0));
  });
}

async function one(at: number, request: string): Promise<Answer> {
  const [answer] = await exchange(at, [request], 1);
  if (answer === undefined) throw new Error('there is an answer');
  return answer;
}

const batch = JSON.stringify({
  operations: [
    { op: 'put', key: 'a', value: { n: 1 } },
    { op: 'put', key: 'é', value: { text: 'ß' }, expectedVersion: 0 },
    { op: 'rm', key: 'a' },
  ],
});
const post = 'POST /v1/index/embeddings HTTP/1.1';

describe('answers', () => {
  test.each<[string, Parts, number]>([
    ['a put', {}, 200],
    ['a put with text beyond ASCII', { body: '{"text":"Übung \u{1f40f}"}' }, 200],
    ['a batch', { line: post, body: batch }, 200],
    ['a body that is no JSON', { body: '{"n":' }, 400],
    ['a body that is a list', { body: '[1]' }, 400],
    ['a body with a prototype', { body: '{"__proto__":{"n":1}}' }, 400],
    [
      'a batch with an unknown field',
      { line: post, body: batch.replace('"op":"rm"', '"op":"rm","x":1') },
      400,
    ],
    ['a batch of nothing', { line: post, body: '{"operations":[]}' }, 400],
    ['a version that is a text', { line: post, body: batch.replace(':0', ':"0"') }, 400],
    ['an index that does not exist', { line: 'PUT /v1/index/moon/k HTTP/1.1' }, 400],
    ['no key', { line: 'PUT /v1/index/embeddings/ HTTP/1.1' }, 400],
    [
      'a key that is too long',
      { line: `PUT /v1/index/embeddings/${'k'.repeat(513)} HTTP/1.1` },
      400,
    ],
    ['a path too many', { line: 'PUT /v1/index/embeddings/a/b HTTP/1.1' }, 404],
    ['a query', { line: 'PUT /v1/index/embeddings/k?timeoutMs=5000 HTTP/1.1' }, 200],
    ['an escaped key', { line: 'PUT /v1/index/embeddings/a%2Fb HTTP/1.1' }, 200],
  ])('%s', async (_, parts, status) => {
    const { at, agent, bugs } = await open();
    const answer = await one(at, requestOf(parts));
    expect(answer.status).toBe(status);
    expect(answer.headers['content-type']).toContain(status === 200 ? '/json' : '/problem+json');
    expect(agent.proposals).toHaveLength(status === 200 ? 1 : 0);
    expect(bugs).toEqual([]);
  });

  test.each<[string, AgentError | Error]>([
    ['a refusal', new AgentError('no-quorum', 'no majority')],
    ['an unknown end', new AgentError('outcome-unknown', 'who knows')],
    ['a bug', new Error('a secret detail')],
  ])('%s', async (_, thrown) => {
    const { agent, at, bugs } = await open();
    agent.failNext = thrown;
    const answer = await one(at, requestOf({}));
    expect(JSON.parse(answer.body).code).toBe(
      thrown instanceof AgentError ? thrown.code : 'internal',
    );
    expect(answer.body).not.toContain('secret');
    expect(bugs).toHaveLength(thrown instanceof AgentError ? 0 : 1);
  });

  test('a caller without the right to write is refused with the reason', async () => {
    const { at, agent } = await open();
    const wrong = requestOf({}).replace(token, 'a'.repeat(64));
    expect((await one(at, wrong)).status).toBe(401);
    expect((await one(at, requestOf({}).replace('127.0.0.1', 'evil.example'))).status).toBe(403);
    const page = requestOf({ headers: ['Origin: http://evil.example'] });
    expect((await one(at, page)).status).toBe(403);
    expect(agent.proposals).toEqual([]);
    const leecher = await open('leecher');
    expect((await one(leecher.at, requestOf({}))).status).toBe(403);
  });
});

describe('connections', () => {
  test('byte by byte, several at once, and in between', async () => {
    const { at, agent } = await open();
    const slowly = [...requestOf({ body: '{"n":5}' })];
    expect((await exchange(at, slowly, 1)).map(({ status }) => status)).toEqual([200]);
    const many = Array.from({ length: 20 }, (_, n) =>
      requestOf({ line: `PUT /v1/index/embeddings/key${n} HTTP/1.1` }),
    );
    const answers = await exchange(at, [many.join('')], 20);
    expect(answers.map(({ body }) => JSON.parse(body).key)).toEqual(many.map((_, n) => `key${n}`));
    const body = JSON.stringify({ text: 'x'.repeat(200_000) });
    const large = requestOf({ body });
    const pieces = [large.slice(0, 300), large.slice(300, 100_000), large.slice(100_000)];
    expect((await exchange(at, [...pieces, requestOf({})], 2)).map((a) => a.status)).toEqual([
      200, 200,
    ]);
    expect(agent.proposals).toHaveLength(23);
  });

  test('pipelined reads and writes run in the order in which they were sent', async () => {
    const { at } = await open();
    const get = 'GET /v1/index/embeddings/k1 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n';
    const pieces = [requestOf({}), requestOf({ body: '{"n":2}' }) + get + requestOf({}), get];
    const answers = await exchange(at, pieces, 5);
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200]);
    expect(JSON.parse(answers[2]?.body ?? '')).toMatchObject({ value: { n: 2 } });
    expect(JSON.parse(answers[4]?.body ?? '')).toMatchObject({ value: { n: 1 } });
  });

  test('a client that ends its side still gets its answer', async () => {
    const { at } = await open();
    const text = await new Promise<string>((resolve, reject) => {
      const socket = connect({ host: '127.0.0.1', port: at });
      let got = '';
      socket.on('data', (chunk) => {
        got += String(chunk);
      });
      socket.on('close', () => resolve(got));
      socket.on('error', reject);
      socket.end(requestOf({}));
    });
    expect(text).toContain('200 OK');
  });

  test('a client that ends its side after a slow write and a read gets both answers', async () => {
    const { at, agent } = await open();
    const { propose } = agent;
    agent.propose = async (...given) => {
      await wait(50);
      return propose(...given);
    };
    const get = 'GET /v1/index/embeddings/k1 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n';
    const text = await new Promise<string>((resolve, reject) => {
      const socket = connect({ host: '127.0.0.1', port: at, allowHalfOpen: true });
      let got = '';
      socket.on('data', (chunk) => {
        got += String(chunk);
      });
      socket.on('end', () => resolve(got));
      socket.on('error', reject);
      socket.end(requestOf({}) + get);
    });
    expect(answersIn(text).map(({ status }) => status)).toEqual([200, 200]);
  });

  test('requests are counted', async () => {
    const { at } = await open();
    await one(at, requestOf({}));
    const page = await one(at, 'GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n');
    const route = 'PUT /v1/index/{type}/{key}';
    expect(page.body).toContain(`bellwether_http_requests_total{route="${route}",status="200"} 1`);
  });
});
