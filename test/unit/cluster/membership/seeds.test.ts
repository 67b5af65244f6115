import { expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { dialSeeds } from '#cluster/membership/seeds.ts';
import { createLeadership } from '#cluster/replica/leadership.ts';
import { createDirectory } from '#cluster/replica/peer-directory.ts';

const clock = { now: () => ({ monoMs: 0, skippedMs: 0 }), wallMs: () => 0 };

const at = (host: number): string => `/ip4/10.0.0.${host}/tcp/4101`;

/**
 * A restarted node whose configured peers are gone: looking for them ends only by its signal. It is
 * linked to one member.
 */
function setUp(places: readonly string[] = [], peerAnswers = false) {
  const leadership = createLeadership('me', clock);
  const failures: string[] = [];
  const searches: AbortSignal[] = [];
  const stop = new AbortController();
  const directory = createDirectory('me', () => {
    throw new Error('not asked for');
  });
  directory.hint('linked', [`${at(1)}/p2p/linked`]);
  const link = { direction: 'in', rttMs: null, remoteAddress: null, sinceMs: 0 } as const;
  const visited: string[] = [];
  const work = dialSeeds({
    leadership,
    directory,
    formerAddresses: places,
    mesh: {
      addresses: () => [`${at(2)}/p2p/me`],
      links: () => [{ ...link, peerId: 'linked', connected: true, wanted: true, oneSided: false }],
      dial: async (address) => {
        visited.push(address);
        throw new AgentError('unavailable', 'nobody answers');
      },
    },
    membership: {
      findCluster: (_peers, signal) => {
        searches.push(signal);
        const found = { clusterId: 'c', epoch: 'e', epochNumber: 1, parentEpoch: null };
        if (peerAnswers) return Promise.resolve(found);
        const { promise, reject } = Promise.withResolvers<never>();
        signal.addEventListener('abort', () => reject(new AgentError('stopped', 'stopped')));
        return promise;
      },
    },
    peers: ['gone:1'],
    atOnce: true,
    signal: stop.signal,
    onFailure: (text) => failures.push(text),
  });
  const hear = (leader: string | null) =>
    leadership.apply({ type: 'state-changed', state: 'follower', term: 2, leader, reason: 'test' });
  return {
    work,
    stop,
    hear,
    directory,
    failures,
    visited,
    searches,
    searching: () => searches.some((one) => !one.aborted),
  };
}

test('peers that are gone are dialled until the node knows a leader', async () => {
  const { work, stop, hear, failures, searching } = setUp();
  hear(null);
  expect(searching()).toBe(true);
  hear('other');
  expect(searching()).toBe(false);
  stop.abort();
  await work;
  expect(failures).toEqual([]);
});

test('they are dialled again when all links are lost, since all addresses may have changed', async () => {
  vi.useFakeTimers();
  try {
    const { work, stop, hear, searching, visited } = setUp([at(3)]);
    hear('other');
    await vi.advanceTimersByTimeAsync(60_000);
    hear(null); // an election
    await vi.advanceTimersByTimeAsync(10_000);
    hear('other');
    await vi.advanceTimersByTimeAsync(60_000);
    expect([searching(), visited]).toEqual([false, []]);
    hear(null);
    await vi.advanceTimersByTimeAsync(41_000);
    expect([searching(), ...new Set(visited)]).toEqual([true, at(3)]);
    hear('other');
    await vi.advanceTimersByTimeAsync(1);
    expect(searching()).toBe(false);
    stop.abort();
    await work;
  } finally {
    vi.useRealTimers();
  }
});

test('a peer that answers but knows no leader either does not end the search', async () => {
  vi.useFakeTimers();
  try {
    const { work, stop, hear, searches } = setUp([], true);
    await vi.advanceTimersByTimeAsync(11_000);
    expect(searches).toHaveLength(3);
    hear('other');
    await vi.advanceTimersByTimeAsync(60_000);
    expect(searches).toHaveLength(3);
    stop.abort();
    await work;
  } finally {
    vi.useRealTimers();
  }
});

test('they are dialled until the node stops', async () => {
  const { work, stop, failures } = setUp();
  stop.abort();
  await work;
  expect(failures).toEqual([]);
});

test('without a leader, former addresses of members are dialled, except those in use', async () => {
  vi.useFakeTimers();
  try {
    const { work, stop, hear, visited } = setUp([at(1), at(2), at(3), at(4)]);
    vi.advanceTimersByTime(4000);
    expect(visited).toEqual([]);
    await vi.advanceTimersByTimeAsync(2000);
    expect(visited).toEqual([at(3), at(4)]);
    await vi.advanceTimersByTimeAsync(5000);
    expect(visited).toHaveLength(4);
    hear('other');
    await vi.advanceTimersByTimeAsync(60_000);
    expect(visited).toHaveLength(4);
    stop.abort();
    await work;
  } finally {
    vi.useRealTimers();
  }
});

test('with many former addresses, each gets its turn', async () => {
  vi.useFakeTimers();
  try {
    const places = Array.from({ length: 70 }, (_, i) => at(10 + i));
    const { work, stop, visited } = setUp(places);
    await vi.advanceTimersByTimeAsync(5000);
    expect(visited.length).toBeLessThan(70);
    await vi.advanceTimersByTimeAsync(10_000);
    expect(visited).toEqual(places);
    stop.abort();
    await work;
  } finally {
    vi.useRealTimers();
  }
});

test.each([
  { count: 17, voters: ['linked'], dialled: [] },
  { count: 17, voters: ['linked', 'me'], dialled: [at(3)] },
  { count: 17, voters: ['other'], dialled: [at(3)] },
  { count: 16, voters: ['linked'], dialled: [at(3)] },
])('among $count members with the voters $voters it dials $dialled', async (given) => {
  vi.useFakeTimers();
  try {
    const { work, stop, directory, visited } = setUp([at(3)]);
    const members = Array.from(
      { length: given.count },
      (_, i) => ({ peerId: ['me', 'linked', 'other'][i] ?? `p${i}`, rank: 0 }) as Certificate,
    );
    directory.setConfiguration({ members, voters: given.voters, outgoing: null });
    await vi.advanceTimersByTimeAsync(6000);
    expect(visited).toEqual(given.dialled);
    stop.abort();
    await work;
  } finally {
    vi.useRealTimers();
  }
});
