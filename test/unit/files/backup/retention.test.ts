/** The ages of snapshots under right and wrong clocks, in days. */
import { expect, test } from 'vitest';
import { ageOfAbandoned, agesOf } from '#files/backup/retention.ts';

const inMs = (days: number): number => days * 86_400_000;

test.each([
  ['every night', [13, 12, 11, 10], 13, [0, 1, 2, 3], false],
  ['every week', [28, 21, 14, 7], 28, [0, 7, 14, 21], false],
  ['every week, twice', [28, 28, 21, 21, 14, 14, 7], 28, [0, 0, 7, 7, 14, 14, 21], false],
  ['a missed night', [14.5, 12, 11, 10], 15, [0, 2.5, 3.5, 4.5], false],
  ['no backup for a year', [12, 11, 10], 400, [0, 1, 2], false],
  ['a jump ahead', [400, 12, 11, 10], 400, [0, 1, 2, 3], true],
  ['half of the steps jump', [800, 400, 12, 11, 10], 800, [0, 1, 2, 3, 4], true],
  ['nothing but jumps', [800, 400, 10], 800, [0, 1, 2], true],
  ['one wrong date', [13, 400, 11, 10], 13, [0, 0, 1, 2], true],
  ['a small jump, corrected', [11, 13, 11, 10], 11, [0, 0, 0, 1], true],
  ['a clock in the past', [12, 11, 10], 0, [0, 1, 2], false],
])('%s', (_, dates, now, ages, hasJump) => {
  expect(agesOf(dates.map(inMs), inMs(now))).toEqual({ agesMs: ages.map(inMs), hasJump });
});

test.each([
  ['just replaced', 25, 0],
  ['replaced by the second', 15, 10],
  ['older than all', 5, 20],
  ['dated in the future', 99, 0],
])('an abandoned snapshot that is %s', (_, date, age) => {
  expect(ageOfAbandoned(date, [30, 20, 10], [0, 10, 20])).toBe(age);
});

test('an old snapshot with a date in the future does not age an abandoned one', () => {
  expect(ageOfAbandoned(25, [30, 20, 99], [0, 10, 20])).toBe(0);
});
