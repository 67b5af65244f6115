/** Members on a LAN that exists in memory: who speaks when, and who believes whom. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { rankOf, rightsOf } from '#base/wire/cluster/member.ts';
import { findByMdns } from '#cluster/membership/mdns.ts';
import type { createMulticast } from '#cluster/mesh/multicast.ts';
import { createDirectory } from '#cluster/replica/peer-directory.ts';

const oldKey = 'a1'.repeat(32);
const newKey = 'b2'.repeat(32);
const members = ['a', 'b'].map((name) => ({
  peerId: name,
  name,
  role: 'master' as const,
  rank: rankOf('master'),
  zone: 'z',
  ...rightsOf('master', true),
}));

const before = '/ip4/10.0.0.1/tcp/1';

let stop = new AbortController();
let listeners: ((packet: Buffer) => void)[] = [];

beforeEach(() => {
  vi.useFakeTimers();
  stop = new AbortController();
  listeners = [];
});
afterEach(() => {
  stop.abort();
  vi.useRealTimers();
});

interface How {
  readonly leader?: string;
  readonly linked?: string;
  readonly key?: string;
}

/** A node at 192.0.2.`host`, its packets, and what it knows of the others. */
function join(self: string, host: number, { leader, linked, key = newKey }: How = {}) {
  const directory = createDirectory(self, () => {
    throw new Error('not asked for');
  });
  directory.setConfiguration({ members, voters: ['a', 'b'], outgoing: null });
  for (const { peerId } of members) directory.hint(peerId, [before]);
  const view = { leader: leader ?? null };
  const rest = { state: 'follower', term: 1, since: null, reason: null } as const;
  const link = { direction: 'in', rttMs: null, remoteAddress: null, sinceMs: 0 } as const;
  const links = [{ ...link, peerId: linked ?? '', connected: true, wanted: true, oneSided: false }];
  const accepted = key === oldKey ? [oldKey] : [newKey, oldKey];
  const said: Uint8Array[] = [];
  const failures: string[] = [];
  const open: typeof createMulticast = ({ onPacket }) => {
    listeners.push(onPacket);
    return {
      look: () => undefined,
      send: (packet) => {
        said.push(packet);
        for (const hear of listeners) hear(Buffer.from(packet));
      },
      close: () => undefined,
    };
  };
  const work = findByMdns(
    {
      mesh: {
        peerId: self,
        addresses: () =>
          ['127.0.0.1', `192.0.2.${host}`].map((ip) => `/ip4/${ip}/tcp/1/p2p/${self}`),
        links: () => links,
      },
      directory,
      leadership: { view: () => ({ ...rest, ...view }) },
      networkKeys: { keys: () => ({ sending: key, accepted }) },
      signal: stop.signal,
      onFailure: (text) => failures.push(text),
    },
    open,
  );
  return { work, view, said, failures, knows: (of: string) => directory.infoOf(of).addresses };
}

test('two nodes without a leader exchange their addresses, except loopback ones', async () => {
  const a = join('a', 1);
  const b = join('b', 2);
  await vi.advanceTimersByTimeAsync(5000);
  expect(a.knows('b')).toEqual(['/ip4/192.0.2.2/tcp/1/p2p/b', before]);
  expect(b.knows('a')).toEqual(['/ip4/192.0.2.1/tcp/1/p2p/a', before]);
  stop.abort();
  await Promise.all([a.work, b.work]);
  expect([a.failures, b.failures]).toEqual([[], []]);
});

test('with a leader, nodes send nothing but one answer to a question', async () => {
  const a = join('a', 1, { leader: 'a' });
  const b = join('b', 2, { leader: 'a' });
  await vi.advanceTimersByTimeAsync(60_000);
  expect([a.said, b.said]).toEqual([[], []]);
  b.view.leader = null;
  await vi.advanceTimersByTimeAsync(5000);
  b.view.leader = 'a';
  await vi.advanceTimersByTimeAsync(60_000);
  // Under both keys.
  expect([a.said.length, b.said.length]).toEqual([2, 2]);
  expect(b.knows('a')).toEqual(['/ip4/192.0.2.1/tcp/1/p2p/a', before]);
});

test('a node that was away while the network key changed finds the others, and they find it', async () => {
  const a = join('a', 1, { leader: 'a' });
  const b = join('b', 2, { key: oldKey });
  await vi.advanceTimersByTimeAsync(10_000);
  expect(b.knows('a')).toEqual(['/ip4/192.0.2.1/tcp/1/p2p/a', before]);
  expect(a.knows('b')).toEqual(['/ip4/192.0.2.2/tcp/1/p2p/b', before]);
});

test('a non-member is neither believed nor answered', async () => {
  const a = join('a', 1, { leader: 'a' });
  const stranger = join('stranger', 3);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(stranger.said).not.toEqual([]);
  expect([a.said, a.knows('stranger')]).toEqual([[], []]);
});

test('the address that mDNS gives is ignored for a member that has a link', async () => {
  const a = join('a', 1, { linked: 'b' });
  const b = join('b', 2);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(a.knows('b')).toEqual([before]);
  expect(b.knows('a')).toEqual(['/ip4/192.0.2.1/tcp/1/p2p/a', before]);
});

test('the packets of other programs are ignored', async () => {
  const a = join('a', 1);
  for (const hear of listeners) hear(Buffer.from('not for us'));
  stop.abort();
  await a.work;
  expect(a.failures).toEqual([]);
});
