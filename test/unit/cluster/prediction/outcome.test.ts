/** What a loss means for the election, the copies and the daemons. */
import { expect, test } from 'vitest';
import type { Facts, Gone, Part, Service } from '#cluster/prediction/facts.ts';
import { outcomeOf } from '#cluster/prediction/outcome.ts';
import { factsOf, lotusOn } from './given-facts.ts';

const without = (facts: Facts, peers: string, part: Part = 'machine') =>
  outcomeOf(
    facts,
    [...peers].map((peer): Gone => ({ peer, part })),
  );
const five = [...'abcde'];

test.each<[string, Parameters<typeof factsOf>[1], object]>([
  ['', {}, { hasQuorum: true, leader: 'a', failureTolerance: 2, hasHeir: true }],
  ['', { b: { rank: 9 } }, { leader: 'a' }],
  ['', { e: { vote: 'settles' } }, { failureTolerance: 2 }],
  ['', { e: { vote: 'none' } }, { failureTolerance: 1, voting: [...'abcd'] }],
  ['a', { d: { rank: 9 } }, { leader: 'd', failureTolerance: 1 }],
  ['a', { b: { isFit: false } }, { leader: 'c' }],
  ['ab', { e: { vote: 'none' } }, { hasQuorum: false, leader: null, failureTolerance: 0 }],
  [
    'ab',
    { c: { isFit: false }, d: { leads: false }, e: { leads: false } },
    { leader: 'c', hasHeir: false },
  ],
  [
    'ab',
    { c: { leads: false }, d: { leads: false }, e: { leads: false } },
    { hasQuorum: true, leader: null },
  ],
])('the election of five voters without "%s", given %j', (gone, changes, expected) => {
  expect(without(factsOf(five, changes), gone)).toMatchObject(expected);
});

test('the leader is not its own heir', () => {
  expect(without(factsOf(['a']), '').hasHeir).toBe(false);
});

test('voters without a link between them form no majority', () => {
  const facts = factsOf([...'abc'], {}, { cuts: [['b', 'c']] });
  expect(without(facts, 'a')).toMatchObject({ hasQuorum: false, leader: null });
  expect(without(facts, 'b')).toMatchObject({ hasQuorum: true, leader: 'a' });
});

test('copies and votes go with the agent, and stay if only a daemon goes', () => {
  const holdings = [
    { cid: 'safe', pins: 1, min: 1, holders: ['a', 'b'] },
    { cid: 'short', pins: 1, min: 2, holders: ['a', 'b'] },
    { cid: 'lost', pins: 1, min: 1, holders: ['a'] },
  ];
  const facts = factsOf([...'abc'], {}, { holdings });
  for (const part of ['machine', 'agent'] as const) {
    const { belowMin, leader } = without(facts, 'a', part);
    const fates = belowMin.map(({ holding, copies }) => `${holding.cid} ${copies}`);
    expect([leader, ...fates]).toEqual(['b', 'short 1', 'lost 0']);
  }
  expect(without(facts, 'a', 'lotus')).toMatchObject({ leader: 'a', belowMin: [] });
});

const peerOn = (peer: string): Service => {
  return { peer, type: 'ipfs_cluster_service', network: null, state: 'serves' };
};

test.each<[string, Service[], Part, string[]]>([
  ['another serves', [lotusOn('b', 'serves')], 'machine', []],
  ['the other is down', [lotusOn('b', 'down')], 'machine', ['lotus']],
  ['the other catches up', [lotusOn('b', 'returns')], 'lotus', ['lotus']],
  ['the other is on another network', [lotusOn('b', 'serves', 'test')], 'lotus', ['lotus']],
  [
    'the network of the other is unknown',
    [{ ...lotusOn('b', 'serves'), network: null }],
    'lotus',
    [],
  ],
  ['another member has only ipfs-cluster', [peerOn('b')], 'machine', ['lotus']],
  ['only the agent goes', [], 'agent', []],
  ['kubo goes', [peerOn('a')], 'ipfs', ['ipfs_cluster_service']],
])('the services that end with a synced Lotus on a if %s', (_, others, part, expected) => {
  const facts = factsOf([], {}, { services: [lotusOn('a', 'serves'), ...others] });
  expect(without(facts, 'a', part).endedServices.map(({ type }) => type)).toEqual(expected);
});

test('a daemon that does not serve ends no service', () => {
  const facts = factsOf([], {}, { services: [lotusOn('a', 'returns'), lotusOn('b', 'down')] });
  expect(without(facts, 'a').endedServices).toEqual([]);
});
