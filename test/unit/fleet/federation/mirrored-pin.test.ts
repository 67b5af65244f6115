/** What the mirror asks of ipfs-cluster for a pin of the catalog. */
import { expect, test } from 'vitest';
import { dropsPeer, matches, takersOf, wantedOf } from '#fleet/federation/mirrored-pin.ts';

const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
const pinOn = (...peers: string[]) =>
  ({ cid, name: 'n', bytes: 9, allocation: { peers } }) as unknown as Parameters<
    typeof wantedOf
  >[0];
const peer = (node: string, kind: 'ipfs_cluster_service' | 'ipfs_cluster_follow') => ({
  node,
  kind,
  peerId: `cluster-${node}`,
  addresses: [],
});
const record = {
  secret: 's',
  peers: [
    peer('a', 'ipfs_cluster_service'),
    peer('b', 'ipfs_cluster_service'),
    peer('f', 'ipfs_cluster_follow'),
  ],
};

const isMember = (node: string): boolean => node !== 'forgotten';

test('nodes with a service are named', () => {
  expect(wantedOf(pinOn('b', 'a'), record, isMember)).toEqual({
    cid,
    name: 'n',
    bytes: 9,
    min: 2,
    max: 2,
    peers: ['cluster-a', 'cluster-b'],
  });
});

const on = ['disk=ssd'];

test.each([
  ['a holder with a follower', pinOn('a', 'f'), 1, ['cluster-a']],
  ['a holder without a peer', pinOn('a', 'bare'), 1, ['cluster-a']],
  ['no holder with a service', pinOn('f', 'bare'), 0, []],
  ['no limit', { ...pinOn('a'), max: 100 }, -1, []],
  ['no limit, but a rule', { ...pinOn('a', 'bare'), max: 100, on }, 1, ['cluster-a']],
  ['every peer on a holder', pinOn('a', 'b', 'f'), -1, []],
  ['the same with a rule', { ...pinOn('a', 'b', 'f'), on }, 2, ['cluster-a', 'cluster-b']],
])('no peer gets a pin against its max or rule: %s', (_what, pin, factor, peers) => {
  expect(wantedOf(pin, record, isMember)).toMatchObject({ min: factor, max: factor, peers });
});

test("a forgotten node's copy is not given to another peer", () => {
  expect(wantedOf(pinOn('a', 'b', 'forgotten'), record, isMember)).toMatchObject({
    min: 2,
    peers: ['cluster-a', 'cluster-b'],
  });
});

test('a pin that is not allocated yet waits', () => {
  expect(wantedOf(pinOn(), record, isMember)).toBeNull();
});

test('what is there already is left alone; other peers or another factor are not', () => {
  const have = { cid, name: 'n', replication_factor_min: 2, replication_factor_max: 2 };
  const wanted = { cid, name: 'n', bytes: 9, min: 2, max: 2, peers: ['x', 'y'] };
  expect(matches({ ...have, allocations: ['y', 'x'] }, wanted)).toBe(true);
  expect(matches({ ...have, allocations: ['y', 'z'] }, wanted)).toBe(false);
  expect(matches({ ...have, allocations: ['x', 'y'], replication_factor_max: 3 }, wanted)).toBe(
    false,
  );
  const everywhere = { ...have, replication_factor_max: -1, allocations: [] };
  expect(matches(everywhere, { ...wanted, max: -1, peers: [] })).toBe(true);
});

test('peers that the service would keep have to be forgotten first', () => {
  const have = { cid, name: 'n', replication_factor_min: 2, replication_factor_max: 2 };
  const wanted = { cid, name: 'n', bytes: 9, min: 2, max: 2, peers: ['x', 'y'] };
  expect(dropsPeer({ ...have, allocations: ['x', 'z'] }, wanted)).toBe(true);
  expect(dropsPeer({ ...have, allocations: ['x'] }, wanted)).toBe(false);
  expect(dropsPeer({ ...have, allocations: [] }, wanted)).toBe(false);
  expect(dropsPeer({ ...have, allocations: ['z'] }, { ...wanted, max: -1, peers: [] })).toBe(false);
});

test('room is needed where the pin is not yet, and on the leader for a new one', () => {
  const have = { cid, name: 'n', replication_factor_min: 1, replication_factor_max: 1 };
  const onB = wantedOf(pinOn('b'), record, isMember);
  const everywhere = wantedOf(pinOn('a', 'b', 'f'), record, isMember);
  if (onB === null || everywhere === null) throw new Error('both are allocated');
  expect(takersOf(onB, record, undefined, 'a')).toEqual(['a', 'b']);
  expect(takersOf(everywhere, record, undefined, 'a')).toEqual(['a', 'b', 'f']);
  expect(takersOf(onB, record, { ...have, allocations: ['cluster-a'] }, 'a')).toEqual(['b']);
  expect(takersOf(onB, record, { ...have, allocations: null }, 'a')).toEqual([]);
});
