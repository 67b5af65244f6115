/** What the clock says was slept through: growth of that takes a leader's right to act. */
import { afterEach, expect, test, vi } from 'vitest';
import { createSystemClock } from '#base/system/system-clock.ts';

afterEach(() => vi.useRealTimers());

test.each([
  ['10 ms', 100],
  ['a second, as in some containers', 1],
])('nothing, where boot time has a resolution of %s', (_, perSecond) => {
  vi.useFakeTimers();
  const bootedMs = performance.now() - 7_654_321;
  const seconds = () => Math.floor(((performance.now() - bootedMs) / 1000) * perSecond) / perSecond;
  const clock = createSystemClock(seconds);
  const skipped = new Set<number>();
  for (let i = 0; i < 500; i++) {
    vi.advanceTimersByTime(7);
    skipped.add(clock.now().skippedMs);
  }
  expect(Math.max(...skipped)).toBeLessThan(1);
});

test('a suspension, by boot time alone', () => {
  vi.useFakeTimers();
  const startMs = performance.now();
  let sleptMs = 0;
  const clock = createSystemClock(() => (performance.now() - startMs + sleptMs) / 1000 + 0.005);
  vi.advanceTimersByTime(100);
  sleptMs = 3000;
  vi.advanceTimersByTime(100);
  expect(clock.now().skippedMs).toBeGreaterThan(2900);
});

test('a suspension counts once, also where the wall clock was set back after it', () => {
  vi.useFakeTimers();
  const startMs = performance.now();
  let sleptMs = 0;
  const bootSeconds = () => Math.floor((performance.now() - startMs + sleptMs) / 10) / 100;
  const clock = createSystemClock(bootSeconds);
  vi.advanceTimersByTime(100);
  sleptMs = 3000;
  const skipped: number[] = [];
  for (let i = 0; i < 500; i++) {
    vi.advanceTimersByTime(7);
    skipped.push(clock.now().skippedMs);
  }
  const first = skipped.findIndex((ms) => ms > 2900);
  expect(first).toBeGreaterThan(-1);
  const later = skipped.slice(first);
  expect(Math.max(...later) - Math.min(...later)).toBeLessThan(20);
});
