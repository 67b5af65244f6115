/** When a pin's attempt asks the network, and when the members. */
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import { AgentError } from '../../../../../src/base/error.ts';
import type { NetworkTerms } from '../../../../../src/content/api.ts';
import type { BlockExchange } from '../../../../../src/content/transfer/block-exchange.ts';
import { withNetwork } from '../../../../../src/content/transfer/network/network-exchange.ts';
import type { NetworkService } from '../../../../../src/content/transfer/network/network-service.ts';

const block = Buffer.from('block');
const cid = CID.createV1(0x55, await sha256.digest(block));
const { signal } = new AbortController();

function setUp(terms: NetworkTerms | null, turnMs = 60_000) {
  const world = { memberHas: false, sent: block, calls: 0, sources: [] as string[] };
  const session = { peers: new Set<string>() };
  const ifHeld = async <T>(value: T): Promise<T> =>
    world.memberHas ? value : Promise.reject(new AgentError('unavailable', 'no member has it'));
  const members = { lookup: () => ifHeld(session), fetch: () => ifHeld(block) };
  async function callWith(): Promise<object> {
    world.calls += 1;
    return { bytes: world.sent, provider: 'stranger' };
  }
  const service = { callWith } as Pick<NetworkService, 'callWith'>;
  const widen = withNetwork({ service, termsOf: async () => terms }, turnMs);
  const exchange = widen(members as unknown as BlockExchange, cid, (text) =>
    world.sources.push(text),
  );
  return {
    world,
    lookup: () => exchange.lookup(cid, signal),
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
  const { world, lookup, fetch } = setUp({ place: 0, origins: [] });
  await lookup();
  expect(world.sources).toEqual(['searching the IPFS network', 'from stranger']);
  expect(await fetch()).toEqual(block);
});

test('a later holder waits for the block to reach a member', async () => {
  const { world, fetch } = setUp({ place: 1, origins: [] });
  const fetching = fetch();
  await expect.poll(() => world.sources).toContain('through another holder');
  world.memberHas = true;
  expect([await fetching, world.calls]).toEqual([block, 0]);
});

test('a later holder takes over if nothing arrives', async () => {
  const { world, fetch } = setUp({ place: 2, origins: [] }, 1);
  expect([await fetch(), world.calls]).toEqual([block, 1]);
});

test('a wrong block is refused, and after that only the members are asked', async () => {
  const { world, fetch } = setUp({ place: 0, origins: [] });
  world.sent = Buffer.from('wrong');
  await expect(fetch()).rejects.toThrow(/no member has it; on the IPFS network: .* wrong hash/);
  world.memberHas = true;
  expect([await fetch(), world.calls]).toEqual([block, 1]);
});
