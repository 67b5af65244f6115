/** What a comparison of clocks proves, and whose clock is wrong. */
import { expect, test } from 'vitest';
import { isClockConfirmed, majorityAheadMs, provenAheadMs } from '#cluster/trust/rules/clocks.ts';

test.each([
  ['a small difference', 59_000, 10, 0],
  ['a clock that is ahead', 90_000, 0, 90_000],
  ['a clock that is behind', -90_000, 2000, -89_000],
  ['an answer that was long under way', -200_000, 200_000, 0],
])('%s', (_, theirMs, roundTripMs, expected) => {
  expect(provenAheadMs({ theirMs, receivedMs: 0, roundTripMs })).toBe(expected);
});

test.each([
  ['self b c', { b: 7, c: 9 }, 7],
  ['self b c', { b: -7, c: -9 }, -7],
  ['self b c', { b: -7, c: 9 }, 0],
  ['self b c', { b: 7 }, 0],
  ['self b', { b: 7 }, 0],
  ['self b c d', { b: 7, c: 7 }, 0],
  ['self b c', { x: 7, y: 7, z: 7 }, 0],
  ['b', { b: 7 }, 7],
  ['', {}, 0],
])('of the voters %s, with %j, most are ahead by %d', (voters, readings, expected) => {
  expect(majorityAheadMs(new Map(Object.entries(readings)), voters.split(' '))).toBe(expected);
});

test.each([
  ['self b c', { b: 0 }, true],
  ['self b c', { b: 7 }, false],
  ['self', {}, false],
  ['a b c', { b: 0 }, false],
])('the voters %s, with %j, confirm this clock: %s', (voters, readings, expected) => {
  expect(isClockConfirmed(new Map(Object.entries(readings)), voters.split(' '), 'self')).toBe(
    expected,
  );
});
