import { expect, test } from 'vitest';
import type { Point } from '#fleet/monitoring/api.ts';
import { fullInMsOf, growthOf } from '#fleet/monitoring/forecast.ts';

const hourMs = 3_600_000;
const history = (count: number, stepMs: number, bytesAt: (step: number) => number): Point[] =>
  Array.from({ length: count }, (_, step) => [step * stepMs, bytesAt(step)]);

test.each([6, 7, 30, 168])('one add is no growth, wherever it is among %i points', (count) => {
  for (let at = 0; at < count; at += 1) {
    // The point that the add falls into is a mean of before and after.
    const points = history(count, 120_000, (step) => 5e7 * (1 + Math.sign(step - at)));
    expect(fullInMsOf(8e10, growthOf(points))).toBeNull();
  }
});

test('one add or one collection does not change a steady pace', () => {
  for (const bytes of [1e9, -1e9]) {
    const points = history(168, hourMs, (hour) => 2e9 + 3600 * hour + (hour > 80 ? bytes : 0));
    expect(growthOf(points)).toBeCloseTo(0.001, 6);
  }
});

test('an add every night is growth', () => {
  const points = history(168, hourMs, (hour) => 1e9 * Math.floor(hour / 24));
  expect(((growthOf(points) ?? 0) * 24 * hourMs) / 1e9).toBeCloseTo(1, 1);
});
