/** When a follower's pinset counts as parted from the leader's. */
import { expect, test } from 'vitest';
import { createComparison, createDivergenceWatch } from '#daemons/cluster/divergence.ts';

test.each([
  ['pinned', false, true],
  ['pin_error', false, true],
  ['remote', true, true],
  ['pinned', true, false],
  ['pin_queued', true, false],
  ['remote', false, false],
  ['unpin_queued', false, false],
])(
  'whether the state %s contradicts a leader that wants the pin: %s',
  (state, isWanted, differs) => {
    const pinsets = {
      wanted: new Set(isWanted ? ['x', 'y'] : ['y']),
      states: new Map([['x', state]]),
    };
    expect(createComparison()(pinsets)).toMatchObject({
      contradicted: differs ? ['x'] : [],
      unheard: 1,
    });
  },
);

test('one pin must differ all the time, and for longer in a large pinset', () => {
  const divergedPin = createDivergenceWatch();
  expect(divergedPin(['a', 'b'], 1000, 0)).toBeNull();
  expect(divergedPin(['c', 'b'], 1000, 74_999)).toBeNull();
  expect(divergedPin(['a', 'b', 'c'], 1000, 75_000)).toBe('b');
  expect(divergedPin([], 1000, 75_001)).toBeNull();
  expect(divergedPin(['b'], 1000, 200_000)).toBeNull();
});
