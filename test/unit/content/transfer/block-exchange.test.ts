/** How much is asked of a provider at once, and when it is given up: against a host without a network. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { noMemberFacts } from '#content/api.ts';
import { rawCode } from '#content/ipld/cid-text.ts';
import { type BlockExchange, createBlockExchange } from '#content/transfer/block-exchange.ts';
import type { ContentHost } from '#content/transfer/content-host.ts';
import type { Want } from '#content/transfer/transport.ts';

const block = new Uint8Array(1);
let nowMs = 0;
/** Blocks that the provider was asked for and has not sent. */
let asked: CID[] = [];
/** How often the provider was asked whether it has a block. */
let questions = 0;
let exchange: BlockExchange;

const exchangeOn = (host: Partial<ContentHost>): BlockExchange =>
  createBlockExchange({
    host: { closeIdle: () => undefined, ...host } as ContentHost,
    members: noMemberFacts,
    isOnDemand: () => false,
    monoMs: () => nowMs,
    random: () => 0,
    onCallers: () => undefined,
  });

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  nowMs = 0;
  asked = [];
  questions = 0;
  const host: Partial<ContentHost> = {
    peerId: 'self',
    addresses: () => [],
    connected: () => true,
    send: async (_peer: string, wants: readonly Want[]) => {
      asked.push(...wants.filter(({ kind }) => kind === 'block').map(({ cid }) => cid));
      questions += wants.filter(({ kind }) => kind === 'have').length;
    },
  };
  exchange = exchangeOn(host);
  exchange.setProviders([{ peerId: 'provider', addresses: [] }]);
});
afterEach(() => {
  exchange.stop();
  vi.useRealTimers();
});

const cidOf = async (i: number): Promise<CID> =>
  CID.createV1(rawCode, await sha256.digest(Uint8Array.of(i)));

async function fetchBlocks(count: number): Promise<Promise<unknown>[]> {
  const session = { peers: new Set<string>() };
  const { signal } = new AbortController();
  const fetched: Promise<unknown>[] = [];
  for (let i = 0; i < count; i++) {
    const cid = await cidOf(i);
    const options = { bytesHint: 1024 * 1024, isRead: false, signal };
    fetched.push(exchange.fetch(session, cid, options).catch((error: Error) => error));
  }
  await nextTurn();
  return fetched;
}

/** The provider sends what it was asked for, each block after so long; how many it owes then. */
async function answerAll(msPerBlock: number): Promise<number> {
  for (const cid of asked.splice(0)) {
    nowMs += msPerBlock;
    exchange.handlers.onBlock('provider', cid, block);
  }
  await nextTurn();
  return asked.length;
}

function pass(ms: number): void {
  nowMs += ms;
  vi.advanceTimersByTime(ms);
}

test('a provider is asked for little at first, and for more while its blocks come promptly', async () => {
  await fetchBlocks(100);
  expect(asked).toHaveLength(2);
  expect(await answerAll(8000)).toBeLessThanOrEqual(2);
  expect(await answerAll(8000)).toBeLessThanOrEqual(2);
  let owed = 0;
  for (let i = 0; i < 5; i++) owed = Math.max(owed, await answerAll(10));
  expect(owed).toBeGreaterThan(10);
  expect(owed).toBeLessThanOrEqual(16);
});

test('a provider is kept while parts of a block arrive, and given up when nothing does', async () => {
  const [fetched] = await fetchBlocks(1);
  const states: string[] = [];
  fetched?.then(() => states.push('given up'));
  for (let i = 0; i < 6; i++) {
    pass(10_000);
    exchange.handlers.onBytes('provider');
    await nextTurn();
  }
  expect(states).toEqual([]);
  pass(16_000);
  expect(await fetched).toMatchObject({ code: 'unavailable' });
});

test('an unanswered lookup is sent again on a new connection', async () => {
  const cid = await cidOf(1);
  const found = exchange.lookup(cid, new AbortController().signal);
  await nextTurn();
  pass(2000);
  exchange.handlers.onLink('provider', true);
  await nextTurn();
  expect(questions).toBe(2);
  pass(2000);
  exchange.handlers.onPresence('provider', cid, true);
  expect([...(await found).peers]).toEqual(['provider']);
});

test('a read and the copies that were there before it take turns', async () => {
  await fetchBlocks(100);
  const { signal } = new AbortController();
  const how = { bytesHint: null, isRead: true, signal };
  // One of them is among the copies, too.
  const read = await Promise.all([200, 99, 202].map(cidOf));
  for (const cid of read) void exchange.fetch({ peers: new Set() }, cid, how);
  const order: string[] = [];
  for (let i = 0; i < 10; i++) {
    order.push(...asked.map((cid) => (read.some((one) => one.equals(cid)) ? 'read' : 'copy')));
    await answerAll(8000);
  }
  // Two copies were under way before.
  expect(order.slice(2, 8)).toEqual(['read', 'copy', 'read', 'copy', 'read', 'copy']);
});

test('a provider whose answer stands behind a long block is waited for', async () => {
  const { signal } = new AbortController();
  const cid = await cidOf(1);
  const found = exchange.lookup(cid, signal);
  for (let i = 0; i < 5; i++) {
    pass(2000);
    exchange.handlers.onBytes('provider');
  }
  exchange.handlers.onPresence('provider', cid, true);
  expect([...(await found).peers]).toEqual(['provider']);
});

test.each([
  ['has a new connection', () => exchange.handlers.onLink('provider', true)],
  ['was not waited for in a long time', () => pass(31_000)],
])('a provider that did not answer is waited for again once it %s', async (_, change) => {
  const { signal } = new AbortController();
  const cid = await cidOf(1);
  const unanswered = exchange.lookup(cid, signal);
  pass(4000);
  await expect(unanswered).rejects.toMatchObject({ code: 'unavailable' });
  change();
  const found = exchange.lookup(cid, signal);
  exchange.handlers.onPresence('provider', cid, true);
  expect([...(await found).peers]).toEqual(['provider']);
});

test('the wants of a lost connection are repeated on the one that remains', async () => {
  const [fetched] = await fetchBlocks(1);
  asked = [];
  exchange.handlers.onWantsLost('provider');
  await nextTurn();
  expect(asked).toHaveLength(1);
  await answerAll(1);
  expect(await fetched).toEqual(block);
});

test('every lookup of a root ends, however often it is read from several that have it', async () => {
  exchange.stop();
  // As bitswap does it: a want that is remembered is not answered again before it is cancelled.
  const remembered = new Set<string>();
  const host: Partial<ContentHost> = {
    peerId: 'self',
    addresses: () => [],
    connected: () => true,
    send: async (peer, wants) => {
      for (const { cid, kind } of wants) {
        const want = `${peer} ${cid}`;
        if (kind === 'cancel') remembered.delete(want);
        else if (kind === 'block') exchange.handlers.onBlock(peer, cid, block);
        else if (!remembered.has(want)) exchange.handlers.onPresence(peer, cid, true);
        if (kind !== 'cancel') remembered.add(want);
      }
    },
  };
  exchange = exchangeOn(host);
  exchange.setProviders(['a', 'b'].map((peerId) => ({ peerId, addresses: [] })));
  const { signal } = new AbortController();
  for (let i = 0; i < 2100; i++) {
    const cid = CID.createV1(rawCode, await sha256.digest(Uint8Array.of(i >> 8, i)));
    const session = await exchange.lookup(cid, signal);
    await exchange.fetch(session, cid, { bytesHint: null, isRead: true, signal });
    await exchange.lookup(cid, signal);
    pass(100);
  }
  pass(1000);
  expect(remembered.size).toBe(0);
});

test('a lookup does not replace the want for a block that is being fetched', async () => {
  const cid = await cidOf(1);
  const { signal } = new AbortController();
  const how = { bytesHint: null, isRead: false, signal };
  const both = Promise.all([
    exchange.fetch({ peers: new Set() }, cid, how),
    exchange.lookup(cid, signal),
  ]);
  await nextTurn();
  expect(asked).toEqual([cid]);
  await answerAll(1);
  expect(await both).toEqual([block, { peers: new Set(['provider']) }]);
});

test.each([
  ['bytes that never make a block', 10_000, () => exchange.handlers.onBytes('provider')],
  [
    'blocks that nobody wants',
    250,
    async () => exchange.handlers.onBlock('provider', await cidOf(9), new Uint8Array(2 ** 23)),
  ],
])('a provider that keeps sending %s is given up', async (_, stepMs, send) => {
  const [fetched] = await fetchBlocks(1);
  for (let i = 0; i < 11; i++) {
    await send();
    pass(stepMs);
  }
  expect(await fetched).toMatchObject({ code: 'unavailable' });
});

test('a provider that has gone quiet is asked only for blocks that no other has', async () => {
  const wanted: string[] = [];
  exchange.stop();
  exchange = exchangeOn({
    peerId: 'self',
    addresses: () => [],
    connected: () => true,
    send: async (peer, wants) => {
      for (const { kind } of wants) if (kind === 'block') wanted.push(peer);
    },
  });
  exchange.setProviders(['frozen', 'other'].map((peerId) => ({ peerId, addresses: [] })));
  const cid = await cidOf(0);
  const [first] = await fetchBlocks(1);
  pass(1250);
  await nextTurn();
  expect(wanted.splice(0)).toEqual(['frozen', 'other']);
  exchange.handlers.onBlock('other', cid, block);
  expect(await first).toBe(block);

  const [second] = await fetchBlocks(1);
  exchange.handlers.onPresence('other', cid, false);
  await nextTurn();
  pass(5000);
  await nextTurn();
  expect(wanted.splice(0)).toEqual(['other', 'frozen']);
  exchange.handlers.onBlock('frozen', cid, block);
  expect(await second).toBe(block);

  await fetchBlocks(1);
  expect(wanted).toEqual(['frozen']);
});
