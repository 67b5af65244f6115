import { expect, test } from 'vitest';
import { createLagWatch } from '#cluster/health/rules/log-lag.ts';

test('a copy is behind after twenty seconds with a leader, until it has caught up', () => {
  const watch = createLagWatch();
  const codeAt = (seconds: number, follows: boolean, staleMs: number | null) =>
    watch({ follows, staleMs, nowMs: seconds * 1000 })?.code;
  expect(codeAt(0, false, 60_000)).toBeUndefined();
  expect(codeAt(30, true, 90_000)).toBeUndefined();
  expect(codeAt(50, true, 110_000)).toBe('log-behind');
  expect(codeAt(51, true, null)).toBe('log-behind');
  expect(codeAt(52, true, 300)).toBeUndefined();
});
