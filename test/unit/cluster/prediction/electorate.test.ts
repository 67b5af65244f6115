/** Only voters that take part in decisions are worth something when others are lost. */
import { expect, test } from 'vitest';
import { failureTolerance, possibleLeaders } from '#cluster/prediction/electorate.ts';

test('as many may be lost as both halves of a change can spare', () => {
  const without =
    (...gone: string[]) =>
    (peer: string) =>
      !gone.includes(peer);
  const three = { voters: ['a', 'b', 'c'], outgoing: null };
  expect(failureTolerance(three, without())).toBe(1);
  expect(failureTolerance(three, without('b'))).toBe(0);
  expect(failureTolerance(three, without('b', 'c'))).toBe(0);
  expect(failureTolerance({ voters: [], outgoing: null }, without())).toBe(0);
  const changing = { voters: ['a', 'b', 'd'], outgoing: ['a', 'b', 'c'] };
  expect(failureTolerance(changing, without())).toBe(1);
  expect(failureTolerance(changing, without('c'))).toBe(0);
});

test.each([
  ['a cut between two of three leaves none', 'abc', ['bc'], 0],
  ['one cut among five costs nothing', 'abcde', ['ab'], 2],
  ['a voter that is cut from two others costs one', 'abcde', ['ab', 'ac'], 1],
  ['a star has only its centre', 'abcde', ['bc', 'bd', 'be', 'cd', 'ce', 'de'], 0],
])('%s', (_story, voters, pairs, expected) => {
  const cuts = pairs.map((pair) => [pair.charAt(0), pair.charAt(1)] as const);
  const electorate = { voters: [...voters], outgoing: null };
  expect(failureTolerance(electorate, () => true, cuts)).toBe(expected);
});

test('a witness that reaches everybody does not bridge a cut', () => {
  const members = [...'abw'].map((peerId) => ({ peerId, leads: peerId !== 'w' }));
  const electorate = { voters: [...'abwde'], outgoing: null, members };
  const leaders = possibleLeaders(electorate, (peer) => 'abw'.includes(peer), [['a', 'b']]);
  expect(leaders).toEqual([]);
});

test.each([
  ['a', 0],
  ['ab', 1],
  ['abc', 2],
  ['abcd', 2],
])('of five voters, with leaders among %s, %i may fail with or without a cut', (leading, count) => {
  const members = [...'abcde'].map((peerId) => ({ peerId, leads: leading.includes(peerId) }));
  const electorate = { voters: [...'abcde'], outgoing: null, members };
  expect(failureTolerance(electorate, () => true)).toBe(count);
  expect(failureTolerance(electorate, () => true, [['d', 'e']])).toBe(count);
});
