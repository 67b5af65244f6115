import { expect, test } from 'vitest';
import type { Taker } from '#base/wire/cluster/node-message.ts';
import { createAddPlacer } from '#replication/add-placement.ts';
import { createBalance } from '#replication/plan/balance.ts';
import { node } from './plan/cluster.ts';

const taker = (peer: string, more: Partial<Taker> = {}): Taker => ({
  peer,
  zone: '',
  health: 'healthy',
  bytesFree: 1e6,
  ...more,
});

const catalog = {
  isAlive: () => true,
  roundTripMs: () => 0,
  members: async () => [{ peerId: 'b', name: 'b', tags: { disk: 'ssd' } }],
  predecessorOf: async (name: string, replaces?: string) =>
    name === 'site' || replaces === 'old' ? { cid: 'old', peers: ['a', 'b'], bytes: 5000 } : null,
};

function placerOf(takers: Taker[], draining: string[] = [], self = 'me') {
  const asked = { times: 0 };
  const place = createAddPlacer({
    ...catalog,
    self,
    askLeader: async () => {
      asked.times += 1;
      return { term: 4, takers };
    },
    isDraining: (peer) => draining.includes(peer),
  });
  return { place, asked };
}

test('the adding node comes first, and the other copy goes to another zone', async () => {
  const here = { zone: 'here' };
  const { place } = placerOf([taker('a', here), taker('b', { zone: 'there' }), taker('me', here)]);
  for (let i = 0; i < 10; i++) {
    const placement = await place({ min: 2, max: 2, name: '', bytesTotal: null });
    expect(placement.others).toEqual(['b']);
    const { peers, term } = await placement.settle({ bytes: 1, blocks: 1 });
    expect([peers.toSorted(), term]).toEqual([['b', 'me'], 4]);
  }
});

test('adds at the same time share one question to the leader', async () => {
  const { place, asked } = placerOf([taker('me'), taker('a')]);
  await Promise.all(
    Array.from({ length: 20 }, () => place({ min: 2, max: 2, name: '', bytesTotal: 1 })),
  );
  expect(asked.times).toBe(1);
});

test('a node that turns out too small for a stream is replaced', async () => {
  const small = taker('small', { zone: 'there', bytesFree: 1000 });
  const { place } = placerOf([taker('me'), small, taker('large', { bytesFree: 9000 })]);
  const placement = await place({ min: 2, max: 2, name: '', bytesTotal: null });
  expect(placement.others).toEqual(['small']);
  expect((await placement.settle({ bytes: 5000, blocks: 1 })).peers).toEqual(['me', 'large']);
});

test('a draining node is not chosen, and below `min` the leader allocates', async () => {
  const { place } = placerOf([taker('me'), taker('a'), taker('b')], ['b']);
  expect((await place({ min: 2, max: 3, name: '', bytesTotal: 1 })).others).toEqual(['a']);
  expect(
    (
      await (
        await place({ min: 3, max: 3, name: '', bytesTotal: 1 })
      ).settle({ bytes: 1, blocks: 1 })
    ).peers,
  ).toEqual([]);
});

test.each([
  ['does not know the request', async () => null],
  ['never answers', () => new Promise<null>(() => undefined)],
])('an add goes on without holders if the leader %s', async (_, askLeader) => {
  const place = createAddPlacer({ ...catalog, self: 'me', askLeader, isDraining: () => false });
  const placement = await place({ min: 1, max: 2, name: '', bytesTotal: 1 });
  expect(placement.others).toEqual([]);
  expect((await placement.settle({ bytes: 1, blocks: 1 })).peers).toEqual([]);
});

test('a rule takes the place of the adding node', async () => {
  const { place } = placerOf([taker('me'), taker('a'), taker('b')]);
  const placement = await place({ min: 1, max: 2, on: ['disk=ssd'], name: '', bytesTotal: null });
  expect(placement.others).toEqual(['b']);
  expect((await placement.settle({ bytes: 1, blocks: 1 })).peers).toEqual(['b']);
});

test.each([null, 100])('the holders of the last version get the next (size %j)', async (size) => {
  const { place } = placerOf([taker('me'), taker('a'), taker('b'), taker('c')]);
  const placement = await place({ min: 2, max: 2, name: 'site', bytesTotal: size });
  if (size === null) expect(placement.others).toEqual([]);
  const { peers } = await placement.settle({ bytes: 5100, blocks: 9 });
  expect(peers.toSorted()).toEqual(['a', 'b']);
});

test('a holder of the last version sends the new blocks of the next as they are cut', async () => {
  const { place } = placerOf([taker('a'), taker('b'), taker('c')], [], 'a');
  const placement = await place({ min: 2, max: 2, name: 'site', bytesTotal: null });
  expect(placement.others).toEqual(['b']);
});

const gigabyte = 2 ** 30;
const threeTakers = () =>
  ['me', 'a', 'b'].map((peer) => taker(peer, { bytesFree: 1000 * gigabyte }));

async function bytesAfter(sizes: number[], takers = threeTakers(), staysHere = false) {
  const { place } = placerOf(takers);
  const given: Record<string, number> = Object.fromEntries(takers.map(({ peer }) => [peer, 0]));
  const placed = sizes.map((bytesTotal) =>
    place({ min: 2, max: 2, name: '', bytesTotal, staysHere }),
  );
  for (const [at, placement] of (await Promise.all(placed)).entries()) {
    const bytes = sizes[at] ?? 0;
    for (const peer of (await placement.settle({ bytes, blocks: 1 })).peers)
      given[peer] = (given[peer] ?? 0) + bytes;
    placement.end();
  }
  return given;
}

test('small files stay on the adding node, and the other copies alternate', async () => {
  expect(await bytesAfter(Array(1000).fill(1000))).toEqual({ me: 1e6, a: 5e5, b: 5e5 });
});

test.each([
  [300, 1e6],
  [30, 1e8],
  [3000, 1e6],
])('a burst of %i adds of %i bytes leaves the nodes even', async (count, bytes) => {
  const stored = Object.values(await bytesAfter(Array(count).fill(bytes)));
  const views = stored.map((bytesStored, i) =>
    node(`n${i}`, { bytesStored, bytesFree: 1000 * gigabyte }),
  );
  const balance = createBalance({ nodes: views, takes: () => true, copies: 2 * count, term: 1 });
  expect(balance.isUneven()).toBe(false);
});

test('a node with twice the room gets twice the bytes', async () => {
  const takers = [...threeTakers(), taker('c', { bytesFree: 2000 * gigabyte })];
  const { a = 0, c = 0 } = await bytesAfter(Array(2000).fill(1e6), takers);
  expect(c / a).toBeCloseTo(2, 1);
});

test('the versions of a name stay on the adding node', async () => {
  expect((await bytesAfter(Array(10).fill(1e9), threeTakers(), true)).me).toBe(1e10);
});

test('an add that fails counts for no node', async () => {
  const { place } = placerOf(threeTakers());
  const request = { min: 2, max: 2, name: '', bytesTotal: 1e11 };
  for (let i = 0; i < 5; i++) (await place(request)).end();
  const placement = await place({ ...request, bytesTotal: 1 });
  expect((await placement.settle({ bytes: 1, blocks: 1 })).peers).toContain('me');
});

test('fresh content is sent to the holders of the pin that it replaces, whatever its name', async () => {
  const { place } = placerOf(['me', 'a', 'b', 'c'].map((peer) => taker(peer)));
  const request = { min: 2, max: 2, name: 'other', replaces: 'old', bytesTotal: null };
  expect((await place({ ...request, isFresh: true })).others.toSorted()).toEqual(['a', 'b']);
});
