/** Every reason not to stop, alone, gives exactly its code. */
import { describe, expect, test } from 'vitest';
import type { Service } from '#cluster/prediction/facts.ts';
import {
  objectionsOfDaemons,
  objectionsToStop,
  type StopQuestion,
} from '#cluster/prediction/objections.ts';
import { factsOf, lotusOn } from './given-facts.ts';

const three = [...'abc'];
const pinOn = (...holders: string[]) => ({ cid: 'c1', pins: 1, min: 2, holders });
const safe: StopQuestion = {
  peer: 'b',
  isMember: true,
  facts: factsOf(three),
  copies: { held: [pinOn('a', 'b', 'c')] },
  nameOf: (peer) => peer.toUpperCase(),
};
const ask = (change: Partial<StopQuestion>) => objectionsToStop({ ...safe, ...change });
const codes = (change: Partial<StopQuestion>): string[] => ask(change).map(({ code }) => code);
const mute = { vote: 'none' } as const;
const unfit = { isFit: false };
const state = { name: 'home', cid: 'c2' };

describe('a member may stop', () => {
  test.each<[string, Partial<StopQuestion>]>([
    ['as one of three that are well', {}],
    ['as the leader with an heir', { peer: 'a' }],
    [
      'as a standby, whoever is unsound',
      { peer: 'd', facts: factsOf(three, { b: mute, c: mute }) },
    ],
    ['while it is unsound itself', { facts: factsOf(three, { b: mute }) }],
    ['as a follower, although no other could lead', { facts: factsOf(three, { c: unfit }) }],
    ['as one end of a cut link', { facts: factsOf(three, {}, { cuts: [['b', 'c']] }) }],
    ['with nothing to hold', { copies: { held: [] } }],
  ])('%s', (_, change) => expect(codes(change)).toEqual([]));

  test.each<[string, Partial<StopQuestion>]>([
    ['not-a-member', { isMember: false }],
    [
      'voters-changing',
      { facts: factsOf(three, {}, { halves: { voters: three, outgoing: three } }) },
    ],
    ['quorum', { facts: factsOf(three, { c: mute }) }],
    ['quorum', { facts: factsOf(three, { c: { vote: 'settles' } }) }],
    ['quorum', { facts: factsOf(['a', 'b']) }],
    ['no-heir', { peer: 'a', facts: factsOf(three, { b: unfit, c: unfit }) }],
    ['not-reported', { copies: { held: null } }],
    ['pins', { copies: { held: [pinOn('a', 'b')], unproved: 1 } }],
    ['pins', { copies: { held: [], soleStates: [state] } }],
    ['rehashing', { copies: { held: [], unproved: 1 } }],
  ])('not, for %s', (code, change) => expect(codes(change)).toEqual([code]));

  test('not if the voters that may lead have no link to a majority', () => {
    const facts = factsOf(
      [...'abcde'],
      { c: { leads: false }, d: { leads: false }, e: { leads: false } },
      {
        cuts: [
          ['a', 'd'],
          ['a', 'e'],
        ],
      },
    );
    expect(ask({ facts })[0]?.detail).toContain('there is no link between A and D, A and E');
  });

  test('a lack of voters is named before a cut, and a missing report with its cause', () => {
    const facts = factsOf(three, { c: mute }, { cuts: [['a', 'c']] });
    const [ofVoters, ofCopies] = ask({ facts, copies: { held: null, cause: 'store-down' } });
    expect(ofVoters?.detail).toBe('1 of 3 voters would be left; the quorum is 2');
    expect(ofCopies?.detail).toMatch(/to the leader \(it .*store/);
  });

  test('pins are counted and some of them named', () => {
    const named = Array.from({ length: 6 }, (_, i) => ({ ...pinOn('b'), cid: `c${i}` }));
    const [reason] = ask({ copies: { held: [{ pins: 3, min: 1, holders: ['b'] }, ...named] } });
    expect(reason?.detail).toBe('9 pins would fall below the minimum: c0, c1, c2, c3, c4, ...');
  });
});

test.each<[Service[], string[]]>([
  [[], []],
  [[lotusOn('b', 'serves')], []],
  [[lotusOn('b', 'down')], ['last-daemon']],
  [[lotusOn('b', 'down'), lotusOn('c', 'returns')], ['daemon-starting']],
])('a synced Lotus beside %j gets the objections %j', (others, expected) => {
  const facts = factsOf([], {}, { services: [lotusOn('a', 'serves'), ...others] });
  const objections = objectionsOfDaemons(facts, { peer: 'a', part: 'machine' });
  expect(objections.map(({ code }) => code)).toEqual(expected);
  for (const { detail } of objections) expect(detail).toContain('last synced Lotus');
});
