/** What the announcer hands to the network and when, on a real catalog and a clock of its own. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { NetworkService } from '../../../../src/content/transfer/network/network-service.ts';
import { createAnnouncer } from '../../../../src/pinset/public/announcer.ts';
import { useNodes } from '../names/cluster.ts';

const nodeOf = useNodes();
const hourMs = 3_600_000;

function setUp(url: string | null = 'https://example.org') {
  const node = nodeOf();
  const provided: string[] = [];
  /** The reason why each function of the network fails. */
  const failing: Record<string, string> = {};
  const state = { aheadMs: 0, held: Promise.resolve() };
  async function call(name: string, ...args: string[]): Promise<void> {
    if (name === 'provide') provided.push(args.join(' '));
    if (name === 'provide') await state.held;
    if (name in failing) throw new Error(failing[name]);
  }
  const service = { call } as Pick<NetworkService, 'call'>;
  const announcer = createAnnouncer(node.agent, { service, url }, () => Date.now() + state.aheadMs);

  /** The catalog and the network answer without I/O. */
  async function roundAfter(ms = 0): Promise<void> {
    state.aheadMs += ms;
    await announcer.round();
    await nextTurn();
  }
  async function publish(text: string): Promise<string> {
    const { root } = await node.store({ a: text });
    await node.call('PUT', `/v1/pins/${root}`, {});
    expect((await node.call('PUT', `/v1/public/${root}`)).status).toBe(200);
    return root;
  }
  const codes = (): string[] => announcer.findings().map(({ code }) => code);
  return { ...node, announcer, provided, failing, state, roundAfter, publish, codes };
}

test('a root is announced once, again after 12 hours, and no more once it is private', async () => {
  const { announcer, provided, roundAfter, publish, call } = setUp();
  const cid = await publish('one');
  expect(announcer.stateOf({ cid })).toEqual({ announced: false, why: 'waiting' });
  await roundAfter();
  await roundAfter(11 * hourMs);
  expect(provided).toEqual([`${cid} /dns/example.org/tcp/443/https`]);
  expect(announcer.stateOf({ cid })).toEqual({ announced: true, why: null });
  await roundAfter(hourMs);
  await call('DELETE', `/v1/public/${cid}`);
  await roundAfter(12 * hourMs);
  expect(provided).toHaveLength(2);
});

test('a root that becomes private while it waits is not announced', async () => {
  const { provided, state, roundAfter, publish, call } = setUp();
  const cids: string[] = [];
  for (let at = 0; at < 17; at++) cids.push(await publish(`${at}`));
  const held = Promise.withResolvers<void>();
  state.held = held.promise;
  await roundAfter();
  const waiting = cids.filter((cid) => !provided.some((one) => one.startsWith(cid)));
  expect(waiting).toHaveLength(1);
  await call('DELETE', `/v1/public/${waiting[0]}`);
  held.resolve();
  await nextTurn();
  expect(provided).toHaveLength(16);
});

test('a root counts as announced only while the gateway serves it', async () => {
  const { announcer, provided, failing, roundAfter, publish, codes } = setUp();
  const cid = await publish('one');
  failing.checkGateway = 'no HTTP/2';
  await roundAfter();
  expect(announcer.stateOf({ cid })).toEqual({ announced: false, why: 'no HTTP/2' });
  expect(codes()).toEqual(['gateway-unusable']);
  delete failing.checkGateway;
  await roundAfter(60_000);
  expect([announcer.stateOf({ cid }).announced, codes(), provided.length]).toEqual([true, [], 1]);
});

test('failures make a round overdue, and a record lapses after a day', async () => {
  const { announcer, failing, roundAfter, publish, codes } = setUp();
  const cid = await publish('one');
  await roundAfter();
  failing.provide = 'nobody returns it';
  for (const hours of [12, 1, 1, 1]) await roundAfter(hours * hourMs);
  expect([announcer.stateOf({ cid }).announced, codes()]).toEqual([
    true,
    ['announcements-overdue'],
  ]);
  failing.reach = 'no peer';
  await roundAfter(10 * hourMs);
  expect(announcer.stateOf({ cid })).toEqual({ announced: false, why: 'no peer' });
  expect(codes()).toEqual(['dht-unreachable']);
});

test.each([
  [null, 'the address is missing'],
  ['http://example.org', 'HTTPS is missing'],
])('with gateway.url %s nothing is announced', async (url, missing) => {
  const { announcer, provided, roundAfter, publish } = setUp(url);
  await publish('one');
  await roundAfter();
  const detail = expect.stringContaining(missing);
  expect([provided, announcer.findings()]).toEqual([[], [{ code: 'gateway-unusable', detail }]]);
});
