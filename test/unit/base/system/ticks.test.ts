/** Periodic work shares its timers, and a sleeping loop has none. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { every } from '#base/system/ticks.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('tasks that begin apart share a timer, and end apart', () => {
  const first = vi.fn();
  const second = vi.fn();
  const stopFirst = every(1000, first);
  vi.advanceTimersByTime(300);
  const stopSecond = every(1000, second);
  vi.advanceTimersByTime(3000);
  expect(vi.getTimerCount()).toBe(1);
  stopFirst();
  vi.advanceTimersByTime(2000);
  stopSecond();
  expect(first).toHaveBeenCalledTimes(3);
  expect(second).toHaveBeenCalledTimes(5);
  expect(vi.getTimerCount()).toBe(0);
});

test('a task may cancel itself and another of the same tick', () => {
  const other = vi.fn();
  const stopOwn = every(1000, () => {
    stopOwn();
    stopOther();
  });
  const stopOther = every(1000, other);
  vi.advanceTimersByTime(1000);
  expect(other).not.toHaveBeenCalled();
  expect(vi.getTimerCount()).toBe(0);
});

test('a loop sleeps until it is triggered or woken', async () => {
  const run = vi.fn(async () => 0);
  const sleeps = vi.fn(() => true);
  const loop = createReconcileLoop({
    name: 'test',
    periodMs: 1000,
    run,
    sleeps,
    onFailure: vi.fn(),
  });
  loop.start();
  await vi.advanceTimersByTimeAsync(5000);
  expect(vi.getTimerCount()).toBe(0);
  loop.trigger();
  await vi.advanceTimersByTimeAsync(5000);
  expect(run).toHaveBeenCalledTimes(2);
  sleeps.mockReturnValue(false);
  loop.wake();
  await vi.advanceTimersByTimeAsync(3000);
  expect(run).toHaveBeenCalledTimes(5);
  await loop.stop();
});
