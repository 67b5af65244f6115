/** Whom an on-demand host dials and asks for a root, among ten providers without a network. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, onTestFinished, test, vi } from 'vitest';
import { rawCode } from '#content/ipld/cid-text.ts';
import { createBlockExchange } from '#content/transfer/block-exchange.ts';
import type { ContentHost } from '#content/transfer/content-host.ts';

const block = Uint8Array.of(1);
const root = CID.createV1(rawCode, await sha256.digest(block));
const part = CID.createV1(rawCode, await sha256.digest(Uint8Array.of(2)));
const { signal } = new AbortController();
const all = [...'abcdefghij'];

/** Providers are letters. The catalog names the `holders` of the root. */
function setUp({ holders = 'ab', having = 'ab', silent = '' }) {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  let nowMs = 0;
  const linked = new Set<string>();
  const host: Partial<ContentHost> = {
    peerId: 'self',
    connected: (peer) => linked.has(peer),
    isIndirect: () => false,
    dial: async (peer) => {
      await Promise.resolve();
      linked.add(peer);
      exchange.handlers.onLink(peer, true);
    },
    send: async (peer, wants) => {
      if (silent.includes(peer)) return;
      for (const { cid, kind } of wants)
        if (kind === 'block' && having.includes(peer)) exchange.handlers.onBlock(peer, cid, block);
        else if (kind !== 'cancel') exchange.handlers.onPresence(peer, cid, having.includes(peer));
    },
  };
  const exchange = createBlockExchange({
    host: host as ContentHost,
    members: {
      holdersOf: async (cid) => (cid === `${root}` ? [...holders] : []),
      isRunning: async () => true,
    },
    isOnDemand: () => true,
    monoMs: () => nowMs,
    random: () => 0,
    onCallers: () => undefined,
  });
  exchange.setProviders(all.map((peerId) => ({ peerId, addresses: [] })));
  onTestFinished(() => {
    exchange.stop();
    vi.useRealTimers();
  });
  async function pass(ms: number): Promise<void> {
    await nextTurn();
    nowMs += ms;
    vi.advanceTimersByTime(ms);
    await nextTurn();
  }
  return { exchange, pass, dialled: () => [...linked].sort() };
}

test('only the holders are dialled, also for a part of their pin', async () => {
  const { exchange, pass, dialled } = setUp({});
  const session = await exchange.lookup(part, signal, root);
  await pass(2000);
  expect([[...session.peers], dialled()]).toEqual([[...'ab'], [...'ab']]);
});

test('for a block that is no pin, the connected providers come first', async () => {
  const { exchange, dialled } = setUp({});
  await exchange.lookup(root, signal);
  await exchange.lookup(part, signal);
  expect(dialled()).toEqual([...'ab']);
});

test.each(['ab', ''])('all are asked at once if the holders "%s" lack it', async (holders) => {
  const { exchange } = setUp({ holders, having: 'j' });
  expect([...(await exchange.lookup(root, signal)).peers]).toEqual(['j']);
});

test('all are asked after a second if the holders are silent', async () => {
  const { exchange, pass, dialled } = setUp({ having: 'j', silent: 'ab' });
  const found = exchange.lookup(root, signal);
  await pass(750);
  expect(dialled()).toEqual([...'ab']);
  await pass(250);
  expect([...(await found).peers]).toEqual(['j']);
});

test('a root is unavailable only when all have said no', async () => {
  const { exchange, dialled } = setUp({ having: '' });
  await expect(exchange.lookup(root, signal)).rejects.toThrow(
    '10 other members known, 10 connected',
  );
  expect(dialled()).toEqual(all);
});

test('a block that its session lacks is fetched from another, which joins the session', async () => {
  const { exchange } = setUp({ having: 'j' });
  const session = { peers: new Set('a') };
  const how = { bytesHint: null, isRead: true, signal };
  expect(await exchange.fetch(session, root, how)).toEqual(block);
  expect([...session.peers]).toEqual([...'aj']);
});
