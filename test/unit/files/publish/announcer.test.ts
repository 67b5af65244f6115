/** What the announcer hands to the network and when, on a real catalog and a clock of its own. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import pino from 'pino';
import { expect, test } from 'vitest';
import type { NetworkService } from '#content/transfer/network/network-service.ts';
import { createAnnouncer } from '#files/publish/announcer.ts';
import { useNodes } from '../names/cluster.ts';

const nodeOf = useNodes();
const hourMs = 3_600_000;

function setUp() {
  const url = 'https://example.org';
  const node = nodeOf();
  const provided: string[] = [];
  /** The reason why each function of the network fails. */
  const failing: Record<string, string> = {};
  const state = { aheadMs: 0, held: Promise.resolve() };
  async function call(name: string, ...args: string[]): Promise<void> {
    if (name === 'provide') provided.push(args.join(' '));
    if (name === 'provide') await state.held;
    const why = failing[name] ?? failing[`${name} ${args.at(-1)}`];
    if (why !== undefined) throw new Error(why);
  }
  /** The CIDs whose announcement was cancelled. */
  const cancelled: string[] = [];
  const callWith = ({ signal }: { signal: AbortSignal }, name: string, ...args: string[]) =>
    new Promise((resolve, reject) => {
      const cancel = (): void => reject(cancelled.push(args[0] ?? ''));
      signal.addEventListener('abort', cancel);
      call(name, ...args)
        .then(resolve, reject)
        .finally(() => signal.removeEventListener('abort', cancel));
    });
  const service = { call, callWith } as Pick<NetworkService, 'call' | 'callWith'>;
  const logged: object[] = [];
  const logger = pino({}, { write: (line) => logged.push(JSON.parse(line)) });
  const network = { service, url, logger };
  const announcer = createAnnouncer(node.agent, network, () => Date.now() + state.aheadMs);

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
  return {
    ...node,
    announcer,
    provided,
    cancelled,
    failing,
    state,
    roundAfter,
    publish,
    codes,
    logged,
  };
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

test('a root whose check fails at the repeat no longer counts as announced', async () => {
  const { announcer, failing, roundAfter, publish } = setUp();
  const cid = await publish('one');
  await roundAfter();
  failing[`checkGateway ${cid}`] = 'HTTP 404';
  await roundAfter(12 * hourMs);
  expect(announcer.stateOf({ cid })).toEqual({ announced: false, why: 'HTTP 404' });
});

test.each([null, hourMs])('a catalog of the age %s announces nothing', async (staleMs) => {
  const { agent, announcer, provided, roundAfter, publish } = setUp();
  const cid = await publish('one');
  await roundAfter();
  const { freshness } = agent;
  agent.freshness = () => ({ ...freshness(), staleMs });
  await roundAfter(24 * hourMs);
  expect(provided).toHaveLength(1);
  expect(announcer.stateOf({ cid }).why).toContain('out of touch');
  agent.freshness = freshness;
  await roundAfter();
  expect(provided).toHaveLength(2);
});

test('an announcement is cancelled when its root is made private or superseded', async () => {
  const { cancelled, state, roundAfter, publish, call, store } = setUp();
  state.held = new Promise(() => undefined);
  const pin = await publish('one');
  const versions = [(await store({ a: 'two' })).root, (await store({ a: 'three' })).root];
  for (const cid of versions) {
    await call('PUT', '/v1/names/site', { cid, public: true });
    await roundAfter();
  }
  await call('DELETE', `/v1/public/${pin}`);
  await roundAfter();
  expect(cancelled).toEqual([versions[0], pin]);
});

test('new roots go in the order of their arrival, but after an overdue repeat', async () => {
  const { provided, state, roundAfter, publish } = setUp();
  const cids = [await publish('repeated')];
  await roundAfter();
  const held = Promise.withResolvers<void>();
  state.held = held.promise;
  for (let at = 0; at < 16; at++) await publish(`${at}`);
  await roundAfter();
  for (const text of ['earlier', 'later']) {
    cids.push(await publish(text));
    await roundAfter(19 * hourMs);
  }
  held.resolve();
  await nextTurn();
  expect(provided.slice(17).map((one) => one.split(' ')[0])).toEqual(cids);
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

test('the log tells each change once, and no repeat', async () => {
  const { failing, roundAfter, publish, logged } = setUp();
  const cid = await publish('one');
  async function twoRounds(): Promise<object[]> {
    await roundAfter(13 * hourMs);
    await roundAfter(13 * hourMs);
    return logged.splice(0);
  }
  failing.reach = 'no peer';
  failing.provide = 'not stored';
  expect(await twoRounds()).toMatchObject([{ level: 40, detail: 'no peer' }]);
  delete failing.reach;
  expect(await twoRounds()).toMatchObject([
    { level: 30, msg: 'this node can announce to the IPFS network' },
    { level: 40, cid, detail: 'not stored' },
  ]);
  delete failing.provide;
  expect(await twoRounds()).toMatchObject([{ cid, msg: 'announced to the IPFS network' }]);
});
