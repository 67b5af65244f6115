/** Feeds a history with a simulated year, and reports the largest size of its file. */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { openHistory } from '#fleet/monitoring/history/database.ts';
import type { Sample } from '#fleet/monitoring/history/metrics.ts';

export const dayMs = 86_400_000;
export const endMs = 20_000 * dayMs;

export function simulateYear(options: {
  readonly bytesMax: number;
  readonly nodes: (atMs: number) => Sample['nodes'];
  /** The time between two samples, by their distance from the end. */
  readonly apartMs: (ageMs: number) => number;
  readonly batch: number;
}) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-history-'));
  const file = join(dir, 'history.sqlite');
  const history = openHistory(file, options.bytesMax);
  onTestFinished(() => {
    history.close();
    rmSync(dir, { recursive: true });
  });
  const samples: Sample[] = [];
  let peakBytes = 0;
  for (let atMs = endMs - 365 * dayMs; atMs <= endMs; atMs += options.apartMs(endMs - atMs)) {
    if (samples.push({ atMs, nodes: options.nodes(atMs) }) < options.batch && atMs < endMs)
      continue;
    history.add(samples.splice(0), atMs);
    peakBytes = Math.max(peakBytes, statSync(file).size);
  }
  /** The days of the year that have a point. */
  const daysOf = (node: string | null): number => {
    const year = { fromMs: endMs - 366 * dayMs, toMs: endMs - 1, stepMs: dayMs };
    return history.points({ metric: 'health_score', node, ...year })?.length ?? 0;
  };
  return { history, peakBytes, daysOf };
}
