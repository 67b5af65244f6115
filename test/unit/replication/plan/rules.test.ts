import { describe, expect, test } from 'vitest';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { explainCopies } from '#replication/plan/explain-copies.ts';
import type { NodeView } from '#replication/plan/observed.ts';
import { clusterOf, pinCopiesOf } from '#replication/plan/pin-copies.ts';
import { type CopyView, copy, gone, inputOf, moment, node, pin, planOf } from './cluster.ts';

const fleet = [
  node('a', { tags: { disk: 'ssd', rack: '1' } }),
  node('b', { tags: { disk: 'ssd', rack: '2' } }),
  node('c', { tags: { disk: 'hdd', rack: '1' } }),
  node('d'),
];

function changeOf(one: PinRecord, copies?: CopyView[], nodes = fleet) {
  const { actions } = planOf({ pins: [one], nodes, ...(copies && { copiesOf: () => copies }) });
  const [change] = actions.filter(({ type }) => type !== 'hurry');
  return change && 'peers' in change ? { ...change, peers: change.peers.toSorted() } : undefined;
}

describe('the planner', () => {
  test.each([
    [['c', 'd'], 3, ['c', 'd']],
    [['disk=ssd'], 3, ['a', 'b']],
    [['disk=ssd', 'rack=1'], 3, ['a']],
    [['disk=ssd', 'disk=hdd', 'rack=1'], 3, ['a', 'c']],
    [['d', 'disk=hdd'], 1, ['d']],
    [['rack=1'], 100, ['a', 'c']],
  ])('puts a pin with the rule %j and a maximum of %i on %j', (on, max, peers) => {
    expect(changeOf(pin('x', [], { on, min: 1, max }))).toMatchObject({ peers });
  });

  test('reports no shortfall for a pin that is on every node', () => {
    const everywhere = pin('x', ['a', 'b', 'c', 'd'], { max: 100 });
    expect(planOf({ pins: [everywhere], nodes: fleet })).toMatchObject({ shortfalls: [] });
  });

  test('after a change of the rule it adds, waits for every new copy, and then trims', () => {
    const policy = { on: ['disk=ssd'], min: 1, max: 2 };
    const all = ['a', 'b', 'c', 'd'];
    expect(changeOf(pin('x', ['c', 'd'], policy))).toMatchObject({ peers: all });
    const coming = [copy('a'), copy('b', { state: 'fetching' }), copy('c'), copy('d')];
    expect(changeOf(pin('x', all, policy), coming)).toBeUndefined();
    expect(changeOf(pin('x', all, policy))).toMatchObject({ type: 'trim', peers: ['a', 'b'] });
  });

  test('removes nothing while the rule has too few nodes for the minimum', () => {
    const policy = { on: ['disk=hdd'], min: 2, max: 2 };
    expect(changeOf(pin('x', ['a', 'b'], policy))).toMatchObject({ peers: ['a', 'b', 'c'] });
    expect(changeOf(pin('x', ['a', 'b', 'c'], policy))).toBeUndefined();
  });

  test('gives a named node the place of one that has only the tag', () => {
    const change = changeOf(pin('x', ['a'], { on: ['d', 'disk=ssd'], min: 1, max: 1 }));
    expect(change).toMatchObject({ peers: ['a', 'd'], move: { from: 'a', to: 'd' } });
  });

  test('puts a new version on the holders of the old one, which need room only for its growth', () => {
    const nodes = [node('a'), node('b'), node('c', { bytesFree: 20 }), node('d')];
    const predecessors = new Map([['x', { cid: 'old', peers: ['c', 'd'], bytes: 990 }]]);
    const pins = [pin('x', [], { max: 2 })];
    const [action] = planOf({ pins, nodes, predecessors, copiesOf: () => [copy('a')] }).actions;
    expect(action && 'peers' in action && action.peers.toSorted()).toEqual(['c', 'd']);
  });
});

test.each<[PinRecord, NodeView[], CopyView[], string | null]>([
  [pin('x', ['a', 'b'], { max: 2 }), fleet, [copy('a'), copy('b')], null],
  [
    pin('x', ['a', 'b', 'c']),
    [node('a'), node('b'), gone('c', 240_000)],
    [copy('a'), copy('b', { state: 'fetching' })],
    'It has 1 of 3 copies: b is fetching it; c is down, and its copy counts as lost in 6 min.',
  ],
  [
    pin('x', ['a']),
    [node('a'), node('b', { bytesFree: 9 }), node('c', { bytesFree: 9 })],
    [copy('a')],
    'It has 1 of 3 copies: each of b and c has no room for 1.00 kB.',
  ],
  [
    pin('x', ['a', 'c'], { on: ['disk=hdd'] }),
    fleet,
    [copy('a'), copy('c')],
    'It has 1 of 2 copies within its rule, and 1 outside: no other node matches disk=hdd.',
  ],
  [
    pin('x', ['a'], { min: 1, max: 1 }),
    fleet,
    [copy('a', { state: 'unavailable' })],
    'It has 0 of 1 copy: a finds no node that has the content.',
  ],
])('the sentence on missing copies, case %#', (one, nodes, copies, sentence) => {
  const cluster = clusterOf(inputOf({ pins: [one], nodes, copiesOf: () => copies }).nodes, moment);
  expect(explainCopies(pinCopiesOf(one, cluster), cluster, false)).toBe(sentence);
});
