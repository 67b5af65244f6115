/** The typical time of a daemon's answers. */
import { setTimeout as wait } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { createSampler, createTimings, timed } from '#daemons/timings.ts';

test('it needs five samples, ignores outliers, and follows the latest', () => {
  let nowMs = 0;
  const timings = createTimings(1000, () => nowMs);
  const after = (...times: number[]): number | null => {
    for (const ms of times) timings.note(ms);
    return timings.typicalMs();
  };
  expect(after(2, 2, 2, 9000)).toBeNull();
  expect(after(9000)).toBe(2);
  expect(after(...Array(50).fill(2), 700, 700, 700, 700)).toBe(2);
  expect(after(700)).toBe(700);
  nowMs = 1000;
  expect(after()).toBeNull();
});

test('many calls give one sample a second', () => {
  let nowMs = 0;
  const reported: number[] = [];
  const note = createSampler(
    (ms) => reported.push(ms),
    () => nowMs,
  );
  for (const ms of [1, 30, 900]) note(ms);
  nowMs = 1000;
  note(20);
  expect(reported).toEqual([1, 30]);
});

test('the time for which this thread is busy does not count', async () => {
  const times: number[] = [];
  const note = (ms: number): void => void times.push(ms);
  const block = async () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  await timed(block, note);
  await timed(() => wait(200), note);
  expect(times).toEqual([0, expect.toSatisfy((ms: number) => ms > 0)]);
});
