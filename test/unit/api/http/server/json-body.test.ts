import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, test } from 'vitest';
import { lossOf } from '#api/http/server/json-body.ts';
import { openPorts } from '../open-ports.ts';
import { token } from '../test-agent.ts';

describe('JSON that would come back as something else', () => {
  test.each([
    ['{"n":9007199254740993}', 'body.n: got 9007199254740993. '],
    ['{"a":{"b":[1,{"id":-123456789012345678901}]}}', 'body.a.b.1.id: got -1234567890'],
    ['{"n":1e400}', 'body.n: got 1e400. '],
    ['{"n":1e-400}', 'body.n: got 1e-400. '],
    ['{"text":"half \\ud800"}', 'body.text: got "half \\ud800". '],
    ['{"\\udfff":{}}', 'body.\udfff: got "\\udfff". '],
  ])('%s is refused with its field', (text, told) => {
    expect(lossOf(text)).toMatch(told);
  });

  test.each([
    '{"n":9007199254740991,"m":-9007199254740992,"big":18014398509481984}',
    '{"n":1.0,"m":1e3,"k":1E+005,"zero":0.000,"exact":1e22,"near":1e23}',
    '{"fraction":0.12345678901234567890,"small":5e-324,"large":1.7976931348623157e308}',
    '{"text":"1234567890123456789 \\ud83d\\ude00 \ufffd 1e999"}',
  ])('%s is taken', (text) => {
    expect(lossOf(text)).toBeNull();
  });
});

const portOf = openPorts();

async function setUp() {
  const { agent, port } = portOf();
  return { agent, port, number: (await port.listen()).port };
}

/** The answer to a write in the plainest form, which programs send by the thousand. */
async function put(number: number, body: Buffer): Promise<string> {
  const socket = connect(number, '127.0.0.1');
  await once(socket, 'connect');
  const head = [
    'PUT /v1/index/embeddings/k HTTP/1.1',
    `Host: 127.0.0.1:${number}`,
    `Authorization: Bearer ${token}`,
    'Content-Type: application/json',
    `Content-Length: ${body.length}`,
  ];
  socket.write(Buffer.concat([Buffer.from(`${head.join('\r\n')}\r\n\r\n`), body]));
  const [answer] = (await once(socket, 'data')) as [Buffer];
  socket.destroy();
  return answer.toString();
}

/** An object with that many levels, and with brackets in a text, which are none. */
const nested = (levels: number): Buffer =>
  Buffer.from(`${'{"a\\"[[":'.repeat(levels)}1${'}'.repeat(levels)}`);

test('a body may nest as deep as a command, and no deeper, wherever it is sent', async () => {
  const { agent, port, number } = await setUp();
  for (const levels of [65, 100_000])
    expect(await put(number, nested(levels))).toMatch(/^HTTP\/1.1 400 [\s\S]*than 64 levels/);
  expect(agent.proposals).toEqual([]);
  // The envelope and the command around a value are two of the 64 levels.
  expect(await put(number, nested(64))).toMatch(/^HTTP\/1.1 400 [\s\S]*command is nested deeper/);
  expect(await put(number, nested(62))).toMatch(/^HTTP\/1.1 200 /);
  const answer = await port.server.inject({
    method: 'POST',
    url: '/api/dashboard/health/check',
    headers: { 'content-type': 'application/json' },
    payload: '['.repeat(100_000) + ']'.repeat(100_000),
  });
  expect([answer.statusCode, answer.body]).toEqual([422, expect.stringContaining('64 levels')]);
});

test.each([
  [Buffer.from('{"n":9007199254740993}'), 'body.n: got 9007199254740993'],
  [Buffer.from('{"name":"Zo\xeb"}', 'latin1'), 'not UTF-8'],
])('a write of %s is refused, and nothing is proposed', async (body, told) => {
  const { agent, number } = await setUp();
  const answer = await put(number, body);
  expect(answer).toMatch(/^HTTP\/1.1 400 /);
  expect(answer).toContain(told);
  expect(agent.proposals).toEqual([]);
  expect(await put(number, Buffer.from('{"n":1.0,"name":"Zoë"}'))).toMatch(/^HTTP\/1.1 200 /);
});
