/** What the directory makes of words that contradict each other. */
import { expect, test } from 'vitest';
import type { MemberGossip } from '#base/wire/cluster/gossip.ts';
import { type Role, rankOf, rightsOf } from '#base/wire/cluster/member.ts';
import { createDirectory } from '#cluster/replica/peer-directory.ts';

const member = (name: string, role: Role) => ({
  peerId: name,
  name,
  role,
  rank: rankOf(role),
  zone: 'z',
  ...rightsOf(role, true),
});
const record = (name: string, role: Role, addresses: string[]): MemberGossip => ({
  type: 'member',
  name,
  role,
  addresses: [],
  statusUrl: null,
  content: { peerId: 'host-of-w1', addresses },
});

test('a member that names the content host of another takes no address from it', () => {
  const members = [member('l1', 'leecher'), member('w1', 'worker'), member('me', 'master')];
  const directory = createDirectory('me', () => member('me', 'master'));
  directory.setConfiguration({ members, voters: ['me'], outgoing: null });
  const lies = Array.from({ length: 16 }, (_, i) => `/ip4/192.0.2.${i}/tcp/9`);
  directory.gossip('w1', record('w1', 'worker', ['/ip4/10.0.0.1/tcp/4102']), 0);
  directory.gossip('l1', record('l1', 'leecher', lies), 0);
  const [host, ...others] = directory.providers(() => true);
  expect(others).toEqual([]);
  expect(host).toMatchObject({ peerId: 'host-of-w1' });
  expect(host?.addresses[0]).toBe('/ip4/10.0.0.1/tcp/4102');
  expect(directory.providers((peer) => peer !== 'w1')[0]?.addresses).toEqual(lies);
});

test('where a member was found is tried first, until it says itself where it is', () => {
  const directory = createDirectory('me', () => member('me', 'master'));
  const before = Array.from({ length: 16 }, (_, i) => `/ip4/10.0.0.${i}/tcp/1`);
  const said = (addresses: string[]) =>
    directory.gossip('w1', { ...record('w1', 'worker', []), addresses }, 0);
  said(before);
  directory.foundAt('w1', ['/ip4/10.0.1.1/tcp/1', '/ip4/10.0.0.3/tcp/1']);
  const { addresses } = directory.infoOf('w1');
  expect(addresses.slice(0, 3)).toEqual([
    '/ip4/10.0.1.1/tcp/1',
    '/ip4/10.0.0.3/tcp/1',
    '/ip4/10.0.0.0/tcp/1',
  ]);
  // A hello carries no more of one member.
  expect(addresses).toHaveLength(16);
  said(['/ip4/10.0.1.1/tcp/1']);
  expect(directory.infoOf('w1').addresses).toEqual(['/ip4/10.0.1.1/tcp/1']);
});
