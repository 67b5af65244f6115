/** Who waits for a change of an index entry hears of it soon, and costs little until then. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { text as readText } from 'node:stream/consumers';
import { afterEach, expect, test, vi } from 'vitest';
import type { Command } from '#base/wire/cluster/command.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { openPorts } from '../open-ports.ts';
import type { TestAgent } from '../test-agent.ts';

const portOf = openPorts();
afterEach(() => void vi.useRealTimers());

const path = '/v1/index/embeddings/k';
const how = { idempotency: null, timeoutMs: 1000 };
const at = { index: 'embeddings', expectedVersion: null } as const;
const putOf = (key: string): Command => ({ type: 'index.put', ...at, key, value: {} });
const turn = () => new Promise(setImmediate);

function setUp() {
  const { agent, port } = portOf();
  const looks = vi.spyOn(agent, 'query');
  const get = async (query: string) => {
    const answer = await port.server.inject(`${path}?${query}`);
    return [answer.statusCode, answer.json()];
  };
  return { agent, port, looks, get };
}

/** Commands that are applied right after somebody has seen what was there before. */
function applyAfterNextLook(agent: TestAgent, ...commands: Command[]): void {
  vi.mocked(agent.query).mockImplementationOnce(async () => {
    const value = queries['index.get'](agent.bench.db, { index: 'embeddings', key: 'k' });
    const seen = { value, ...agent.freshness() };
    for (const command of commands) await agent.propose(command, how);
    return seen;
  });
}

test('it is answered as soon as the entry exists, has another version, or is gone', async () => {
  const { agent, get } = setUp();
  applyAfterNextLook(agent, putOf('k'));
  expect(await get('waitMs=60000')).toMatchObject([200, { version: 2 }]);
  applyAfterNextLook(agent, putOf('k'));
  expect(await get('waitMs=60000&unlessVersion=2')).toMatchObject([200, { version: 3 }]);
  expect(await get('waitMs=60000&unlessVersion=2')).toMatchObject([200, { version: 3 }]);
  await agent.propose({ type: 'index.rm', ...at, key: 'k' }, how);
  expect(await get('waitMs=60000&unlessVersion=3')).toMatchObject([404, { appliedIndex: 4 }]);
});

test('a copy that is behind the version that the caller knows has no news', async () => {
  const { agent, get } = setUp();
  await agent.propose(putOf('k'), how);
  applyAfterNextLook(agent, putOf('a'), putOf('b'), putOf('c'));
  expect(await get('waitMs=60000&unlessVersion=5')).toMatchObject([200, { appliedIndex: 5 }]);
});

test('it looks again only when something was applied, and at the end of the time', async () => {
  const { agent, looks, get } = setUp();
  await agent.propose(putOf('k'), how);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const answer = get('waitMs=30000&unlessVersion=2');
  while (vi.getTimerCount() === 0) await turn();
  await vi.advanceTimersByTimeAsync(20_000);
  expect(looks).toHaveBeenCalledTimes(1);
  await agent.propose(putOf('other'), how);
  await vi.advanceTimersByTimeAsync(9000);
  expect(looks).toHaveBeenCalledTimes(2);
  await vi.advanceTimersByTimeAsync(1000);
  expect(await answer).toMatchObject([200, { version: 2, appliedIndex: 3 }]);
  expect(looks).toHaveBeenCalledTimes(3);
});

test('the wait ends with an answer when the client half-closes its connection', async () => {
  const { port } = setUp();
  const { port: number } = await port.listen();
  const socket = connect({ host: '127.0.0.1', port: number, allowHalfOpen: true });
  await once(socket, 'connect');
  // The wait cannot expire on a stopped clock, so only the closed socket can end it.
  vi.useFakeTimers({ toFake: ['performance'] });
  socket.end(`GET ${path}?waitMs=60000 HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  expect(await readText(socket)).toMatch(/^HTTP\/1\.1 404 /);
});

test('the number of waiting clients is limited, and their places are freed', async () => {
  const { agent, looks, get } = setUp();
  const waiting = Array.from({ length: 256 }, () => get('waitMs=60000'));
  while (looks.mock.settledResults.filter(({ type }) => type === 'fulfilled').length < 256)
    await turn();
  expect(await get('waitMs=60000')).toMatchObject([503, { code: 'overloaded' }]);
  await agent.propose(putOf('k'), how);
  for (const answer of await Promise.all(waiting)) expect(answer).toMatchObject([200, {}]);
  applyAfterNextLook(agent, putOf('k'));
  expect(await get('waitMs=60000&unlessVersion=2')).toMatchObject([200, { version: 3 }]);
});

test.each([
  ['unlessVersion=7', /^query\.unlessVersion: got 7\. It goes with waitMs/],
  ['waitMs=60001', /^query\.waitMs: got /],
  ['waitMs=1&unlessVersion=', /^query\.unlessVersion: got ""\. It takes a whole number/],
])('%s is refused', async (query, told) => {
  const { looks, get } = setUp();
  expect(await get(query)).toMatchObject([400, { detail: expect.stringMatching(told) }]);
  expect(looks).not.toHaveBeenCalled();
});
