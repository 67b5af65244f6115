/** Walks in a model DHT, whose peers know 20 others for each length of a common prefix. */
import { expect, test } from 'vitest';
import type { ListedPeer } from '#content/transfer/network/dht-messages.ts';
import { distanceOf, positionOf } from '#content/transfer/network/dht-position.ts';
import {
  type Ask,
  confirmationsNeeded,
  createDhtWalk,
  type DhtPeer,
} from '#content/transfer/network/dht-walk.ts';

const { signal } = new AbortController();
const peerAt = (position: number): DhtPeer => ({ id: `${position}`, position, addresses: [] });
const peerOf = ({ id }: ListedPeer) => peerAt(Number(`${id}`));
const all = Array.from({ length: 2000 }, (_, at) => peerAt(positionOf(Buffer.from(`${at}`))));

const closestTo = (key: number, peers: DhtPeer[]) =>
  peers.toSorted((a, b) => distanceOf(key, a.position) - distanceOf(key, b.position)).slice(0, 20);

function answerWith(peers: DhtPeer[]) {
  const closer = peers.map(({ id }) => ({ id: Buffer.from(id), addresses: [] }));
  return { closer, providers: [], value: null };
}

function answerOf(peer: DhtPeer, key: number) {
  const others = all.filter(({ id }) => id !== peer.id);
  const buckets = Map.groupBy(others, ({ position }) => Math.clz32(position ^ peer.position));
  return answerWith(
    closestTo(
      key,
      [...buckets.values()].flatMap((bucket) => bucket.slice(0, 20)),
    ),
  );
}

test.each(['a', 'b', 'c', 'd'])(
  'a walk to %s passes silent peers, and counts them among the closest',
  async (word) => {
    const key = positionOf(Buffer.from(word));
    const asked: DhtPeer[] = [];
    const ask: Ask = async (peer, onSlow) => {
      asked.push(peer);
      if (peer.position % 10 === 0) throw new Error('refused');
      return peer.position % 10 === 1 ? new Promise(onSlow) : answerOf(peer, key);
    };
    const walk = createDhtWalk(key, peerOf, signal);
    walk.add(all.slice(0, 4));
    await walk.run(3, ask);
    await walk.run(20, ask);
    expect(walk.closest()).toEqual(closestTo(key, all));
    expect(asked).toEqual(expect.arrayContaining(walk.closest()));
    expect(asked.length).toBeLessThan(50);
  },
);

test('a remembered peer that has gone is not among the closest', async () => {
  const walk = createDhtWalk(0, peerOf, signal);
  walk.add([peerAt(1), peerAt(2)]);
  await walk.finish(20, async ({ id }) =>
    id === '1' ? Promise.reject(new Error()) : answerWith([]),
  );
  expect(walk.closest()).toEqual([peerAt(2)]);
});

test('a liar who names ever closer peers gets 200 requests', async () => {
  const walk = createDhtWalk(0, peerOf, signal);
  let requests = 0;
  walk.add([peerAt(1e6)]);
  await walk.finish(20, async () => answerWith([peerAt(1e6 - ++requests)]));
  expect(requests).toBe(200);
});

test.each([
  [20, 20, 11],
  [20, 10, 6],
  [20, 3, 5],
  [4, 1, 3],
  [1, 1, 1],
])('of %i closest peers with %i answering, %i must return a record', (closest, answering, needed) =>
  expect(confirmationsNeeded(closest, answering)).toBe(needed),
);
