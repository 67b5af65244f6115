/** Random challenges find nodes that do not hold what they vouch for. */
import { expect, test } from 'vitest';
import { cidAt, graceMs, pairs, startLeader } from './test-leader.ts';

const accused = ({ events }: ReturnType<typeof startLeader>) =>
  events.flatMap((event) => (event.type === 'possession-failed' ? event.data.node : []));

test('equal answers cause no re-hash', () => {
  const { settle, node } = startLeader(pairs(20));
  expect(settle(30_000)).toEqual({ short: 0, checking: 0 });
  expect([...node('a').rehashed, ...node('b').rehashed]).toEqual([]);
});

test('where two copies differ the rotten one is found and the good one stays', () => {
  const leader = startLeader(pairs(20));
  leader.node('b').isRotten = true;
  expect(leader.settle().short).toBeGreaterThan(0);
  expect(new Set(accused(leader))).toEqual(new Set(['b']));
  const [cid = ''] = leader.node('a').rehashed;
  expect(leader.ask('copies', { cids: [cid] })()?.pins[0]?.states).toMatchObject([
    { peerId: 'a', state: 'proved' },
    { peerId: 'b', state: 'unknown', cause: 'doubted' },
  ]);
});

test('a copy that keeps failing is recorded once, and replaced after the grace time', () => {
  const leader = startLeader(pairs(1));
  leader.node('b').isRotten = true;
  leader.settle(3 * graceMs);
  expect(accused(leader)).toEqual(['b']);
  expect(leader.catalog.get(cidAt(0)).allocation.peers).toEqual(['a', 'c']);
});

test('the grace time of a doubt does not run while its node re-hashes its store', () => {
  const leader = startLeader(pairs(1));
  const holder = leader.node('b');
  holder.isRotten = true;
  while (accused(leader).length === 0) leader.settle(1000);
  Object.assign(holder, { says: 'rehashing', advances: true, isRotten: false });
  leader.report('b');
  leader.settle(2 * graceMs);
  holder.says = 'vouching';
  expect(leader.settle()).toEqual({ short: 0, checking: 0 });
  expect(leader.seen.entries.filter(({ type }) => type !== 'index.put')).toEqual([]);
});

test.each(['unavailable', 'overloaded', 'stopped'] as const)('%s puts no copy in doubt', (code) => {
  const leader = startLeader(pairs(20));
  leader.node('b').fails = code;
  expect(leader.settle(15_000)).toEqual({ short: 0, checking: 0 });
});

test('a node that reports but lets challenges time out counts as gone until it answers', () => {
  const leader = startLeader(pairs(10));
  leader.node('b').fails = 'timeout';
  expect(leader.settle(15_000).short).toBe(10);
  expect(accused(leader)).toEqual([]);
  leader.node('b').fails = null;
  expect(leader.settle(8000).short).toBe(0);
});
