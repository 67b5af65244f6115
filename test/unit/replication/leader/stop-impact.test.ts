/** What would be missed if a node stopped: as many copies as the others can hold are enough. */
import { expect, test } from 'vitest';
import type { Role } from '#base/wire/cluster/member.ts';
import { atRiskWithout, pinsOf } from '#cluster/prediction/outcome.ts';
import { pinStatus } from '../fake-engine.ts';
import { pinRecord } from '../pin-catalog.ts';
import { cidAt, pairs, startLeader } from './test-leader.ts';

type Leader = ReturnType<typeof startLeader>;

/** Asks now. The function gives the number of pins at risk, or why there is no such number. */
function ask(leader: Leader, peer: string) {
  const reply = leader.ask('stopImpact', { peer, waitMs: 5000 });
  return () => {
    const impact = reply();
    if (impact === undefined) return 'waiting';
    if (impact.unproved) return 'unproved';
    return impact.held && pinsOf(atRiskWithout(peer, impact.held));
  };
}

function risked(leader: Leader, peer: string) {
  const answer = ask(leader, peer);
  leader.settle();
  return answer();
}

interface Cluster {
  readonly members: Readonly<Record<string, Role>>;
  /** Who holds the one pin; the others are dead. */
  readonly holders: readonly string[];
  readonly min: number;
  readonly draining?: readonly string[];
  /** Whom the pin's allocation names. */
  readonly allocated?: readonly string[];
  /** The proved copies by which others may drop theirs. */
  readonly reliesOn?: readonly string[];
}

const pair = { a: 'master', b: 'master', w: 'witness' } as const;
const demoted = { a: 'master', b: 'leecher' } as const;
const three = { a: 'master', b: 'master', c: 'worker' } as const;

test.each<[string, number, Cluster]>([
  ['either of two full holders may stop', 0, { members: pair, holders: ['a', 'b'], min: 2 }],
  ['the only copy is missed', 1, { members: pair, holders: ['b'], min: 1 }],
  ['a dead node could hold the second', 1, { members: three, holders: ['a', 'b'], min: 2 }],
  [
    'two that are emptied do not rely on each other',
    1,
    { members: three, holders: ['b', 'c'], min: 1, draining: ['b', 'c'] },
  ],
  [
    'nor does one of them wait for a copy on the other',
    0,
    { members: three, holders: ['a', 'b'], min: 2, draining: ['b', 'c'] },
  ],
  [
    'a leecher that stored before has the only copy until another one is proved',
    1,
    { members: demoted, holders: ['b'], min: 1 },
  ],
  ['which is missed no more then', 0, { members: demoted, holders: ['a', 'b'], min: 1 }],
  [
    'and so has one that was added there and is allocated to others, who do not have it yet',
    1,
    { members: demoted, holders: ['b'], min: 1, allocated: ['a'] },
  ],
  [
    'a copy that it may drop is never missed',
    0,
    { members: demoted, holders: ['b'], min: 1, allocated: ['a'], reliesOn: ['a'] },
  ],
])('%s', (_, expected, cluster) => {
  const { members, holders, min, draining = [], allocated = holders, reliesOn = [] } = cluster;
  const leader = startLeader([pinRecord('x', allocated, { min, max: 3 })], { roles: members });
  leader.catalog.allocate('x', { reliesOn });
  leader.own.paused = true;
  for (const peer of Object.keys(members)) {
    const listed = holders.includes(peer) && !allocated.includes(peer) ? [pinStatus('x')] : [];
    const isSilent = !holders.includes(peer);
    Object.assign(leader.node(peer), { listed, isSilent, isDraining: draining.includes(peer) });
  }
  leader.settle();
  expect(risked(leader, 'b')).toBe(expected);
});

const spare = (count: number) => pairs(count).map((pin) => ({ ...pin, min: 1 }));

test('all pins of a node are counted, and exceptions are believed over placements', () => {
  const leader = startLeader(spare(2000));
  leader.settle();
  expect(risked(leader, 'a')).toBe(0);
  leader.node('b').listed = [pinStatus(cidAt(1999), 'unavailable')];
  leader.settle(1000);
  expect([risked(leader, 'a'), risked(leader, 'b')]).toEqual([1, 0]);
  leader.node('b').says = 'starting';
  leader.settle(1000);
  expect([risked(leader, 'a'), risked(leader, 'b')]).toEqual([2000, null]);
});

test.each(['store-down', 'rehashing'] as const)(
  'a node in the state %s may stop only if the others have every pin',
  (state) => {
    const leader = startLeader(spare(3));
    leader.settle();
    leader.node('b').says = state;
    leader.settle(1000);
    expect([risked(leader, 'a'), risked(leader, 'b')]).toEqual([3, 0]);
    leader.node('a').listed = [pinStatus(cidAt(1), 'unavailable')];
    leader.settle(1000);
    expect(risked(leader, 'b')).toBe(1);
  },
);

test('a node whose link has closed is not relied on', () => {
  const leader = startLeader(spare(3));
  leader.settle();
  leader.own.disconnected = ['b'];
  expect(risked(leader, 'a')).toBe(3);
});

test('the only whole holder may not stop, although the damage of the other was unknown', () => {
  const leader = startLeader(spare(3));
  leader.settle();
  leader.node('b').damaged.add(cidAt(1));
  expect([risked(leader, 'a'), risked(leader, 'b')]).toEqual([1, 0]);
});

test('a node is not safe to stop while the other copies are being re-hashed', () => {
  const leader = startLeader(spare(3));
  leader.settle();
  leader.hold('order');
  expect(risked(leader, 'a')).toBe('unproved');
});

test('earlier proofs count only once their node has shown that its store still works', () => {
  const leader = startLeader(spare(3));
  leader.settle();
  expect(risked(leader, 'a')).toBe(0);
  const { rehashed } = leader.node('b');
  const before = rehashed.length;
  expect(risked(leader, 'a')).toBe(0);
  expect(rehashed).toHaveLength(before + 1);
  leader.hold('order');
  expect(risked(leader, 'a')).toBe('unproved');
});

test('the answer waits for a pin in flight, and leaves out the pins that come later', () => {
  const leader = startLeader([]);
  const { catalog, node, settle } = leader;
  const add = (cid: string) => {
    const createdIndex = catalog.appliedIndex() + 1;
    catalog.put(pinRecord(cid, [], { min: 2, max: 3, createdIndex }));
  };
  const fetching = (cid: string) => {
    node('a').listed = [pinStatus(cid)];
    for (const peer of ['b', 'c']) node(peer).listed = [pinStatus(cid, 'fetching')];
  };
  settle();
  add('first');
  fetching('first');
  const answer = ask(leader, 'a');
  settle(2000);
  expect(answer()).toBe('waiting');
  add('second');
  fetching('second');
  settle(2000);
  expect(answer()).toBe(0);
});

test.each([
  ['holds up a drain', { isDraining: true }, 1],
  [
    'holds up a drain if edits have inherited its holes',
    { pin: { kind: 'state', bytes: null } },
    1,
  ],
  ['holds up no restart', { isDraining: false }, 0],
  ['is not missed beside a whole one', { peers: ['a', 'b'] }, 0],
  ['is not missed if it is empty', { bytesDone: 0 }, 0],
  ['is not missed if the cluster never had the content', { pin: { bytes: null } }, 0],
] as const)('a copy that lacks a block %s', (_, given, expected) => {
  const usual = { isDraining: true, peers: ['b'], bytesDone: 5, pin: {} };
  const { isDraining, peers, bytesDone, pin } = { ...usual, ...given };
  const leader = startLeader([pinRecord('harmed', peers, { blocks: 3, ...pin })]);
  leader.own.paused = true;
  leader.node('b').isDraining = isDraining;
  leader.node('b').listed = [{ ...pinStatus('harmed', 'unavailable'), bytesDone }];
  leader.settle();
  expect(risked(leader, 'b')).toBe(expected);
});
