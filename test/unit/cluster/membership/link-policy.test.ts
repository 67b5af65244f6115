import { expect, test, vi } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { type Certificate, type Role, rankOf, rightsOf } from '#base/wire/cluster/member.ts';
import { keepLinks, linkTargets } from '#cluster/membership/link-policy.ts';
import type { MeshLink, MeshPeer } from '#cluster/mesh/api.ts';
import { chooseNeighbours } from '#cluster/mesh/neighbours.ts';
import { createLeadership } from '#cluster/replica/leadership.ts';
import { createDirectory } from '#cluster/replica/peer-directory.ts';

function directoryOf(
  counts: { workers: number; leechers: number },
  voters: readonly string[],
  self = 'w0',
) {
  const make = (role: Role, name: string): Certificate => {
    const rights = rightsOf(role, true);
    return { peerId: name, name, role, rank: rankOf(role), zone: 'z', ...rights };
  };
  const members = [
    ...Array.from({ length: counts.workers }, (_, i) => make('worker', `w${i}`)),
    ...Array.from({ length: counts.leechers }, (_, i) => make('leecher', `l${i}`)),
  ];
  const directory = createDirectory(self, () =>
    make(self.startsWith('l') ? 'leecher' : 'worker', self),
  );
  directory.setConfiguration({ members, voters, outgoing: null });
  return directory;
}

const votersIn = (peers: readonly MeshPeer[]): string[] =>
  peers.filter((peer) => peer.votes).map((peer) => peer.peerId);

const linked = (of: ReturnType<typeof directoryOf>, leader: string | null, pauses = 0): string[] =>
  votersIn(linkTargets(of, leader, pauses));

test('while they are few, all that could vote are linked, leechers never', () => {
  const few = directoryOf({ workers: 4, leechers: 2 }, ['w1', 'w2', 'w3']);
  expect(linked(few, 'w1')).toEqual(['w0', 'w1', 'w2', 'w3']);
  expect(linked(few, null)).toEqual(['w0', 'w1', 'w2', 'w3']);
});

test('in a large cluster only the voters and the leader', () => {
  const many = directoryOf({ workers: 20, leechers: 0 }, ['w1', 'w2', 'w3']);
  expect(linked(many, 'w9')).toEqual(['w1', 'w2', 'w3', 'w9']);
});

test('a node without a leader dials the voters first, and then ever more members', () => {
  const many = directoryOf({ workers: 40, leechers: 3 }, ['w1', 'w2', 'w3']);
  expect(linked(many, null, 0)).toEqual(['w1', 'w2', 'w3']);
  expect(linked(many, null, 1)).toEqual(['w0', 'w1', 'w2', 'w3', 'w10', 'w11', 'w12']);
  expect(linked(many, null, 2).length).toBeLessThan(14);
  expect(linked(many, null, 5)).toHaveLength(40);
});

const threeVoters = ['w0', 'w1', 'w2'];

function neighboursOf(self: string, counts: { workers: number; leechers: number }, pauses = 0) {
  const peers = linkTargets(directoryOf(counts, threeVoters, self), pauses ? null : 'w0', pauses);
  return chooseNeighbours({ self, peers, last: [], refresh: false, prng: createPrng(1) });
}

test.each([3, 40])(
  'beside %i workers, at most three nodes pick each of 100 leechers',
  (workers) => {
    const counts = { workers, leechers: 100 };
    const { members } = directoryOf(counts, threeVoters).configuration();
    const picked = members
      .flatMap(({ peerId }) => neighboursOf(peerId, counts))
      .filter((peer) => peer.startsWith('l'));
    const times = [...Map.groupBy(picked, (peer) => peer).values()].map(({ length }) => length);
    expect(Math.max(...times)).toBe(3);
    // All but the newest, so gossip can pass along them.
    expect(times).toHaveLength(99);
  },
);

test('a newcomer links to two voters only, unless it finds no leader', () => {
  const counts = { workers: 3, leechers: 100 };
  expect(neighboursOf('late', counts)).toEqual([
    expect.stringMatching(/^w/),
    expect.stringMatching(/^w/),
  ]);
  expect(neighboursOf('late', counts, 6)).toHaveLength(5);
});

test('it looks further while no leader is known, and no more once there is one', () => {
  vi.useFakeTimers();
  try {
    const directory = directoryOf({ workers: 40, leechers: 3 }, ['w1', 'w2', 'w3']);
    const clock = { now: () => ({ monoMs: 0, skippedMs: 0 }), wallMs: () => 0 };
    const leadership = createLeadership('w0', clock);
    let told: readonly MeshPeer[] = [];
    const end = keepLinks({
      directory,
      leadership,
      mesh: {
        links: () => [],
        setPeers: (peers) => {
          told = peers;
        },
      },
    });
    vi.advanceTimersByTime(60_000);
    expect(votersIn(told)).toHaveLength(40);
    const fact = { type: 'state-changed', state: 'learner', term: 1, reason: 'heard' } as const;
    leadership.apply({ ...fact, leader: 'w7' });
    vi.advanceTimersByTime(60_000);
    expect(votersIn(told)).toEqual(['w1', 'w2', 'w3', 'w7']);
    leadership.apply({ ...fact, leader: null });
    vi.advanceTimersByTime(1000);
    expect(votersIn(told)).toEqual(['w1', 'w2', 'w3']);
    end();
    expect(vi.getTimerCount()).toBe(0);
  } finally {
    vi.useRealTimers();
  }
});

test.each([
  { self: 'w0', reached: ['w9'], seconds: 5 },
  { self: 'w0', reached: ['w2'], seconds: 60 },
  { self: 'w1', reached: ['w2'], seconds: 5 },
  { self: 'w1', reached: ['w2', 'w3'], seconds: 60 },
])('$self with links to $reached looks further after $seconds s', ({ self, reached, seconds }) => {
  vi.useFakeTimers();
  try {
    const voters = ['w1', 'w2', 'w3', 'w4', 'w5'];
    const directory = directoryOf({ workers: 40, leechers: 3 }, voters, self);
    const clock = { now: () => ({ monoMs: 0, skippedMs: 0 }), wallMs: () => 0 };
    const links = () => reached.map((peerId) => ({ peerId, connected: true }) as MeshLink);
    const mesh = { links, setPeers: vi.fn() };
    const end = keepLinks({ directory, leadership: createLeadership(self, clock), mesh });
    vi.advanceTimersByTime(seconds * 1000 - 10);
    expect(mesh.setPeers).not.toHaveBeenCalled();
    vi.advanceTimersByTime(20);
    expect(votersIn(mesh.setPeers.mock.calls[0]?.[0]).length).toBeGreaterThan(5);
    end();
  } finally {
    vi.useRealTimers();
  }
});
