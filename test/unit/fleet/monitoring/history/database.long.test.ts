import { expect, test } from 'vitest';
import { historyMetrics } from '#fleet/monitoring/history/metrics.ts';
import { dayMs, simulateYear } from './year.ts';

test.each([64, 4])('a year of five nodes with all daemons stays under %i MiB', (mebibytes) => {
  const figuresOf = (atMs: number, isOwn: boolean) =>
    Object.fromEntries(
      historyMetrics
        .filter(({ perMember }) => isOwn || perMember)
        .map(({ name }) => [name, 50 + 50 * Math.sin(atMs)]),
    );
  const bytesMax = mebibytes * 2 ** 20;
  const { peakBytes, daysOf } = simulateYear({
    bytesMax,
    nodes: (atMs) =>
      Object.fromEntries(['', 'a', 'b', 'c', 'd'].map((node) => [node, figuresOf(atMs, !node)])),
    apartMs: (ageMs) => (ageMs > 8 * dayMs ? 3_600_000 : ageMs > dayMs ? 300_000 : 10_000),
    batch: 200,
  });
  console.log(`note: a year of history took at most ${peakBytes} bytes of ${bytesMax}`);
  expect(peakBytes).toBeLessThanOrEqual(bytesMax);
  expect(daysOf(null)).toBeGreaterThanOrEqual(mebibytes === 64 ? 90 : 30);
});
