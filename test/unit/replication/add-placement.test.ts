import { expect, test } from 'vitest';
import { createAddPlacer } from '../../../src/replication/add-placement.ts';
import type { Taker } from '../../../src/wire/node-message.ts';

const taker = (peer: string, more: Partial<Taker> = {}): Taker => ({
  peer,
  zone: '',
  health: 'healthy',
  bytesFree: 1000,
  ...more,
});

const catalog = {
  members: async () => [{ peerId: 'b', name: 'b', tags: { disk: 'ssd' } }],
  predecessorOf: async (name: string) =>
    name === 'site' ? { cid: 'old', peers: ['a', 'b'], bytes: 5000 } : null,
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
  const small = taker('small', { zone: 'there' });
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
