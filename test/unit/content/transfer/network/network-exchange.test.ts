/** When a pin's attempt asks the network, and when the members. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { searchDeferredText } from '#base/wire/replication/network-status.ts';
import type { FetchPermit } from '#content/api.ts';
import type { BlockExchange } from '#content/transfer/block-exchange.ts';
import { withNetwork } from '#content/transfer/network/network-exchange.ts';
import type { NetworkService } from '#content/transfer/network/network-service.ts';

const block = Buffer.from('block');
const cid = CID.createV1(0x55, await sha256.digest(block));
const { signal } = new AbortController();

function setUp(permit: FetchPermit | null, turnMs = 60_000, slowMs = 60_000) {
  const world = {
    memberHas: false,
    sent: block,
    calls: 0,
    sources: [] as string[],
    asksOfGateways: 0,
    asksOfStores: 0,
    held: Promise.resolve(),
  };
  const session = { peers: new Set<string>() };
  const ifHeld = async <T>(value: T): Promise<T> =>
    world.memberHas ? value : Promise.reject(new AgentError('unavailable', 'no member has it'));
  function counted(counter: 'asksOfGateways' | 'asksOfStores'): BlockExchange {
    const answer = (value: object) => () => {
      world[counter] += 1;
      return ifHeld(value);
    };
    return { lookup: answer(session), fetch: answer(block) } as unknown as BlockExchange;
  }
  async function callWith(): Promise<object> {
    world.calls += 1;
    await world.held;
    return { bytes: world.sent, provider: 'stranger' };
  }
  const service = { callWith } as Pick<NetworkService, 'callWith'>;
  const deps = { service, stores: counted('asksOfStores'), permitOf: async () => permit };
  const withFallback = withNetwork(deps, { turnMs, pollMs: 1, slowMs });
  const exchange = withFallback(counted('asksOfGateways'), cid, (text) => world.sources.push(text));
  return {
    world,
    lookup: (root: CID = cid) => exchange.lookup(root, signal),
    fetch: () => exchange.fetch(session, cid, { bytesHint: null, isRead: false, signal }),
  };
}

test('without the permission of the catalog, the network is never asked', async () => {
  const { world, lookup, fetch } = setUp(null);
  await expect(lookup()).rejects.toThrow(/^no member has it$/);
  await expect(fetch()).rejects.toThrow(/^no member has it$/);
  expect(world.calls).toBe(0);
});

test('the first holder asks the network at once, and says so', async () => {
  const { world, lookup, fetch } = setUp({ holdersAhead: 0, origins: [] });
  await lookup();
  expect(world.sources).toEqual(['searching the IPFS network', 'from stranger']);
  expect(await fetch()).toEqual(block);
});

test('a later holder waits for the block to reach a member', async () => {
  const { world, fetch } = setUp({ holdersAhead: 1, origins: [] });
  const fetching = fetch();
  await expect.poll(() => world.sources).toContain('through another holder');
  await expect.poll(() => world.asksOfStores).toBeGreaterThan(1);
  world.memberHas = true;
  expect([await fetching, world.calls, world.asksOfGateways]).toEqual([block, 0, 1]);
});

test('a later holder takes over if nothing arrives, but only for what members lack', async () => {
  const { world, fetch } = setUp({ holdersAhead: 2, origins: [] }, 1);
  expect([await fetch(), world.calls]).toEqual([block, 1]);
  world.memberHas = true;
  expect([await fetch(), world.calls]).toEqual([block, 1]);
});

test.each([
  [60_000, 32],
  [-1, 4],
])('if a block is slow after %i ms, the pin takes %i slots', async (slowMs, slots) => {
  const { world, lookup, fetch } = setUp({ holdersAhead: 0, origins: [] }, 1, slowMs);
  await lookup();
  world.held = new Promise(() => undefined);
  for (let at = 0; at < 40; at++) void fetch();
  await nextTurn();
  expect(world.calls).toBe(1 + slots);
});

test('a wrong block is refused, and after that only the members are asked', async () => {
  const { world, fetch } = setUp({ holdersAhead: 0, origins: [] });
  world.sent = Buffer.from('wrong');
  await expect(fetch()).rejects.toThrow(/no member has it; on the IPFS network: .* wrong hash/);
  world.memberHas = true;
  expect([await fetch(), world.calls]).toEqual([block, 1]);
});

test('a later holder goes on waiting if any of its missing blocks has arrived', async () => {
  const other = CID.createV1(0x55, await sha256.digest(Buffer.from('other')));
  const miss = () => Promise.reject(new AgentError('unavailable', 'no member has it'));
  const session = { peers: new Set<string>() };
  const stores = {
    lookup: async (one: CID) => (one === other ? session : miss()),
    fetch: async () => block,
  };
  const deps = {
    service: {} as never,
    stores,
    permitOf: async () => ({ holdersAhead: 1, origins: [] }),
  };
  const withFallback = withNetwork(deps, { turnMs: 200, pollMs: 50, slowMs: 60_000 });
  const sources = new Set<string>();
  const { fetch } = withFallback({ fetch: miss } as never, cid, (text) => sources.add(text));
  const how = { bytesHint: null, isRead: false, signal };
  await Promise.all([cid, other].map((one) => fetch(session, one, how)));
  expect([...sources]).toEqual(['through another holder']);
});

test('without a free slot, a first search is put off and a repeated one fails', async () => {
  const { world, lookup } = setUp({ holdersAhead: 0, origins: [] });
  const rootOf = async (at: number) => CID.createV1(0x55, await sha256.digest(Uint8Array.of(at)));
  const roots = await Promise.all(Array.from({ length: 32 }, (_, at) => rootOf(at)));
  world.held = new Promise(() => undefined);
  for (const root of [...roots, ...roots]) void lookup(root);
  await nextTurn();
  await expect(lookup()).rejects.toMatchObject({
    code: 'unavailable',
    message: searchDeferredText,
  });
  await expect(lookup(roots[0])).rejects.toThrow(/^no member has it; .* other searches/);
  expect(world.calls).toBe(64);
});
