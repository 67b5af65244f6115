import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createAlarm } from '#base/system/alarm.ts';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

test.each([
  ['an earlier time moves it', [1000, 20], [20]],
  ['a later time moves a near alarm', [20, 100], [100]],
  ['a distant alarm stays, and rings early', [1000, 2000], [1000]],
  ['a near alarm that is no longer needed is silent', [20, Infinity], []],
  ['a time beyond the range of timers rings after a minute', [2 ** 40], [60_000]],
])('%s', (_title, times, wanted) => {
  const rings: number[] = [];
  const alarm = createAlarm(() => rings.push(Date.now()));
  for (const atMs of times) alarm.set(atMs, 0);
  vi.runAllTimers();
  expect(rings).toEqual(wanted);
});

test('steps cannot put off an alarm that is due', () => {
  const rings: number[] = [];
  const alarm = createAlarm(() => rings.push(Date.now()));
  alarm.set(10, 0);
  alarm.set(50, 11);
  vi.runAllTimers();
  expect(rings).toEqual([10]);
});
