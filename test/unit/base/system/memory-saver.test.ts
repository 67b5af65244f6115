import { afterEach, expect, test, vi } from 'vitest';
import { createWorkClock, saveMemoryWhenIdle } from '#base/system/memory-saver.ts';

afterEach(() => void vi.useRealTimers());

test('saves memory after three quiet seconds, and stops with the first busy check', () => {
  vi.useFakeTimers();
  const flags: string[] = [];
  let cpuMs = 0;
  const run = (ms: number, share: number): string[] => {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      cpuMs += 100 * share;
      vi.advanceTimersByTime(100);
    }
    return flags.splice(0);
  };
  saveMemoryWhenIdle(
    () => cpuMs,
    (flag) => void flags.push(flag),
  );
  expect(run(10_000, 0.5)).toEqual([]);
  expect(run(2500, 0.05)).toEqual([]);
  expect(run(10_000, 0.05)).toEqual(['--memory-saver-mode']);
  expect(run(500, 0.5)).toEqual(['--no-memory-saver-mode']);
  expect(run(2500, 0.05)).toEqual([]);
});

test('a process that waits for a core counts as working', () => {
  const cpu = vi.spyOn(process, 'cpuUsage');
  const loop = vi.spyOn(performance, 'eventLoopUtilization');
  const workMs = createWorkClock();
  const after = (cpuMs: number, activeMs: number) => {
    cpu.mockReturnValueOnce({ user: cpuMs * 1000, system: 0 });
    loop.mockReturnValueOnce({ active: activeMs, idle: 0, utilization: 1 });
    return workMs();
  };
  expect(after(40, 500)).toBe(500);
  expect(after(440, 510)).toBe(900);
});
