/** How long a node keeps the leader's list of takers. */
import { afterEach, expect, test, vi } from 'vitest';
import { createTakerList } from '#replication/taker-list.ts';

afterEach(() => void vi.restoreAllMocks());

/** The takers that a caller gets 10 s after the last answer of the leader. */
async function takersLater(roundTripMs: number) {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const takers = ['a', 'dead'].map((peer) => ({ peer, zone: '', health: 'healthy', bytesFree: 9 }));
  const askLeader = vi
    .fn()
    .mockResolvedValueOnce({ term: 1, takers })
    .mockResolvedValueOnce({ term: 2, takers: [] });
  const list = createTakerList({
    askLeader,
    isDraining: () => false,
    isAlive: (peer) => peer !== 'dead',
    roundTripMs: () => roundTripMs,
  });
  await list();
  now.mockReturnValue(10_000);
  const { term, takers: given } = await list();
  expect(askLeader).toHaveBeenCalledTimes(2);
  return { term, peers: given.map(({ peer }) => peer) };
}

test('a node near the leader waits for a new list', async () => {
  expect(await takersLater(1)).toEqual({ term: 2, peers: [] });
});

test('a far node uses the live nodes of its old list, and renews that meanwhile', async () => {
  expect(await takersLater(150)).toEqual({ term: 1, peers: ['a'] });
});
