/** What one visitor can take of the public port. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { createBlockPace } from '#api/http/gateway/public/block-pace.ts';
import { createTurns } from '#api/http/gateway/public/visitor-turns.ts';
import { visitorOf } from '#api/http/gateway/public/visitors.ts';
import { useGateways } from './gateway.ts';

const setUp = useGateways();

test.each([
  ['::ffff:192.0.2.1', '192.0.2.1'],
  ['2001:db8::1', '2001:db8:0:0'],
  ['2001:0DB8:0:0:ffff:1:2:3', '2001:db8:0:0'],
  ['fe80::1%eth0', 'fe80:0:0:0'],
])('%s counts as %s', (address, visitor) => {
  expect(visitorOf(address)).toBe(visitor);
});

test("a visitor's further requests wait, then get 429, and hold up nobody else", async () => {
  const takeTurn = createTurns(2);
  const started: string[] = [];
  const ask = (address: string): AbortController => {
    const ended = new AbortController();
    takeTurn(address, ended.signal, () => started.push(address));
    return ended;
  };
  const greedy = Array.from({ length: 514 }, () => ask('a'));
  expect(() => ask('a')).toThrow('too many requests');
  ask('b');
  expect(started).toEqual(['a', 'a', 'b']);
  greedy[2]?.abort();
  greedy[0]?.abort();
  await nextTurn();
  expect(started).toEqual(['a', 'a', 'b', 'a']);
});

test('a request that hangs keeps only its own visitor waiting, until it leaves', async () => {
  const { gateway, agent, store, publish } = setUp({
    requestsPerVisitor: 1,
    proxies: ['127.0.0.1'],
  });
  const { root, cids } = await store({ slow: 'slow', fast: 'fast' });
  await publish('site', root);
  const { block } = agent.reads;
  const hanging = Promise.withResolvers<void>();
  agent.reads.block = (where) =>
    where.cid === cids.slow ? new Promise(() => hanging.resolve()) : block(where);
  const port = await gateway.listen();
  const ask = (visitor: string, file: string) =>
    get({
      port,
      host: '127.0.0.1',
      path: `/ipns/site/${file}`,
      agent: false,
      headers: { 'x-forwarded-for': visitor },
    });
  const slow = ask('192.0.2.1', 'slow').on('error', () => undefined);
  await hanging.promise;
  const order: string[] = [];
  const answered = async (visitor: string): Promise<void> => {
    const [response] = (await once(ask(visitor, 'fast'), 'response')) as [IncomingMessage];
    order.push(`${visitor} ${response.resume().statusCode}`);
  };
  const waiting = answered('192.0.2.1');
  await answered('192.0.2.2');
  slow.destroy();
  await waiting;
  expect(order).toEqual(['192.0.2.2 200', '192.0.2.1 200']);
});

test("a visitor's 129th connection is closed", async () => {
  const port = await setUp().gateway.listen();
  const sockets = Array.from({ length: 129 }, () => connect(port, '127.0.0.1').resume());
  await Promise.race(sockets.map((socket) => once(socket, 'close')));
  expect(sockets.filter(({ closed }) => closed)).toHaveLength(1);
  for (const socket of sockets) socket.destroy();
});

test('a turn of the loop hands out two large blocks, and a small one does not wait', async () => {
  const pace = createBlockPace();
  const sizes: number[] = [];
  for (const size of [1e6, 1e6, 1e6, 1e6, 1e6, 10])
    void pace(new Uint8Array(size)).then(({ length }) => sizes.push(length));
  await Promise.resolve();
  expect(sizes).toEqual([1e6, 1e6, 10]);
  await nextTurn();
  expect(sizes).toHaveLength(5);
});
