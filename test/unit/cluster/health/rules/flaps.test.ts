/** The counter of returns: what fills it, what does not, and how long it takes to fade. */
import { describe, expect, test } from 'vitest';
import { afterReturn, flapsForMs, noFlaps } from '#cluster/health/rules/flaps.ts';

const seconds = 1000;
const minutes = 60 * seconds;

/** A member that is there for `stays` each time and then away for `away`, so many times. */
function life(returns: number, stays: number, away: number) {
  let flaps = noFlaps;
  let nowMs = 0;
  for (let i = 0; i < returns; i++) {
    const goneMs = nowMs + stays;
    nowMs = goneMs + away;
    flaps = afterReturn(flaps, goneMs, nowMs);
  }
  return { flaps, nowMs };
}

test.each([
  ['one restart', 1, 3600 * seconds, 5 * seconds, false],
  ['an update with three restarts', 3, 25 * seconds, 5 * seconds, false],
  ['a restart every 30 s, four times', 4, 28 * seconds, 2 * seconds, false],
  ['a restart every 30 s, five times', 5, 28 * seconds, 2 * seconds, true],
  ['a restart every 5 s, for a minute', 12, 4 * seconds, 1 * seconds, false],
  ['a restart every 5 s, for two minutes', 24, 4 * seconds, 1 * seconds, true],
  ['a link that is lost every minute', 5, 30 * seconds, 30 * seconds, true],
  ['a minute there, an hour away', 5, 1 * minutes, 60 * minutes, true],
  ['a restart every quarter of an hour, for a week', 672, 15 * minutes, 5 * seconds, false],
])('%s', (_, returns, stays, away, flapping) => {
  const { flaps, nowMs } = life(returns, stays, away);
  expect(flapsForMs(flaps, nowMs) > 0).toBe(flapping);
});

describe('a member that flaps', () => {
  const { flaps, nowMs } = life(1000, 28 * seconds, 2 * seconds);

  test('is steady once it has stayed for ten minutes, after a thousand returns as after five', () => {
    expect(flapsForMs(flaps, nowMs)).toBe(10 * minutes);
    expect(flapsForMs(flaps, nowMs + 10 * minutes - 1)).toBe(1);
    expect(flapsForMs(flaps, nowMs + 10 * minutes)).toBe(0);
  });

  test('keeps flapping after a return within ten minutes, but not after a later one', () => {
    const early = nowMs + 9 * minutes;
    expect(flapsForMs(afterReturn(flaps, early, early), early)).toBe(4 * minutes);
    const late = nowMs + 10 * minutes;
    expect(flapsForMs(afterReturn(flaps, late, late), late)).toBe(0);
  });

  test('is not steady for having been away', () => {
    const goneMs = nowMs + 1 * minutes;
    const backMs = goneMs + 60 * minutes;
    expect(flapsForMs(afterReturn(flaps, goneMs, backMs), backMs)).toBe(10 * minutes);
  });
});
