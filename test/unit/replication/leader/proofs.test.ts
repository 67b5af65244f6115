/** No copy is deleted unless the copies that stay were re-hashed in full, recently. */
import { describe, expect, test } from 'vitest';
import { pinStatus } from '../fake-engine.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startLeader } from './test-leader.ts';

const peers = ['a', 'b', 'c'];
const three = pinRecord('x', peers, { min: 2, max: 2 });

describe('a trim', () => {
  test('waits until every copy that stays has been re-hashed', () => {
    const { settle, hold, release, seen, catalog, node } = startLeader([three]);
    hold('order');
    settle();
    expect(seen.entries).toEqual([]);
    release();
    settle();
    const { peers: kept, reliesOn } = catalog.get('x').allocation;
    expect([kept.length, reliesOn]).toEqual([2, kept]);
    for (const peer of peers) expect(node(peer).rehashed).toEqual(kept.includes(peer) ? ['x'] : []);
  });

  test.each(peers)('removes the copy that lacks a block, if that is on %s', (bad) => {
    const { settle, catalog, node } = startLeader([three]);
    node(bad).damaged.add('x');
    settle();
    expect(catalog.get('x').allocation.peers).toEqual(peers.filter((peer) => peer !== bad));
  });

  test.each(['damaged', 'not-found', 'timeout', 'unavailable'] as const)(
    'does not rely on a copy whose re-hash ends with %s',
    (code) => {
      const { settle, seen, node } = startLeader([
        pinRecord('x', ['a', 'b', 'gone'], { min: 2, max: 2 }),
      ]);
      node('b').fails = code;
      settle();
      expect(seen.entries).toEqual([]);
    },
  );

  test('does not rely on a re-hash that the node’s report of damage overtook', () => {
    const leader = startLeader([pinRecord('x', ['a', 'gone'])], { roles: { a: 'master' } });
    leader.hold('order');
    leader.settle();
    for (const says of ['rehashing', 'vouching'] as const) {
      leader.node('a').says = says;
      leader.report('a');
    }
    leader.node('a').fails = 'unavailable';
    leader.release();
    leader.settle();
    expect(leader.seen.entries).toEqual([]);
  });

  test('goes on although every node has too many exceptions to vouch', () => {
    const { settle, catalog, node } = startLeader([three]);
    for (const peer of peers) node(peer).says = 'overflow';
    settle();
    expect(catalog.get('x').allocation.peers).toHaveLength(2);
  });
});

describe('a surplus copy', () => {
  /** `c` has a copy that the catalog lets it drop. */
  function withSurplus(state: 'pinned' | 'fetching' = 'pinned') {
    const leader = startLeader([pinRecord('x', ['a', 'b'], { min: 2, max: 2 })]);
    leader.catalog.allocate('x', { reliesOn: ['a', 'b'] });
    leader.node('c').listed = [pinStatus('x', state)];
    return { ...leader, released: () => leader.report('c')?.released };
  }

  test.each(['pinned', 'fetching'] as const)('that is %s is released on proofs only', (state) => {
    const { settle, node, released } = withSurplus(state);
    node('b').fails = 'unavailable';
    settle();
    expect(released()).toEqual([]);
    node('b').fails = null;
    settle();
    expect(released()).toEqual(['x']);
  });

  type Leader = ReturnType<typeof withSurplus>;
  test.each<[string, (leader: Leader) => unknown]>([
    ['the leader may not act', ({ own }) => Object.assign(own, { mayAct: false })],
    ['the leader was suspended', ({ clock }) => Object.assign(clock, { skippedMs: 9e6 })],
    [
      'a node that was proved has died',
      ({ node, settle }) => Object.assign(node('b'), { isSilent: true }) && settle(5000),
    ],
    [
      'a node that was proved has found damage',
      ({ node, report }) => Object.assign(node('b'), { says: 'rehashing' }) && report('b'),
    ],
    [
      'a node that was proved has restarted',
      ({ report }) => report('b', { incarnation: 2, full: true }),
    ],
    ['the proofs have expired', ({ settle }) => settle(61_000)],
  ])('is no longer released once %s, even before the next round', (_, happen) => {
    const leader = withSurplus();
    leader.settle();
    expect(leader.released()).toEqual(['x']);
    leader.hold('query');
    happen(leader);
    expect(leader.released()).toEqual([]);
  });
});
