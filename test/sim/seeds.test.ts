/** Fixed seeds through the whole simulator, and three that follow BELLWETHER_SEED. */
import { describe, expect, test } from 'vitest';
import { testSeed } from '../seed.ts';
import { faultKinds } from './faults.ts';
import { runSeed } from './run-seed.ts';

const fixed = Array.from({ length: 20 }, (_, i) => 1 + i);
const largeFrom = 1_000_000 + testSeed;

describe('seeds', () => {
  test.each(fixed)('fixed seed %i finds nothing', (seed) => {
    const report = runSeed(seed);
    expect(report.failure, complaintOf(report.failure, seed)).toBeNull();
    expect(report.proposals).toBeGreaterThanOrEqual(200);
    expect(report.episodes).toBeGreaterThanOrEqual(5);
    expect(report.simulatedMs).toBeGreaterThanOrEqual(30_000);
  });

  test.each([0, 1, 2])('large seed %i finds nothing', (i) => {
    const seed = largeFrom + i;
    const { failure } = runSeed(seed);
    expect(failure, complaintOf(failure, seed)).toBeNull();
  });

  test.each(faultKinds)('a cluster that suffers nothing but %s comes to rest', (kind) => {
    const seed = 100 + faultKinds.indexOf(kind);
    const { failure, episodes } = runSeed(seed, { faults: [kind] });
    expect(failure, `seed ${seed}: ${failure?.message}`).toBeNull();
    expect(episodes).toBeGreaterThanOrEqual(5);
  });

  test('a seed takes the same course twice', () => {
    const first = runSeed(7);
    const second = runSeed(7, { keepTrace: true });
    expect(second.hash).toBe(first.hash);
    expect({ ...second, trace: null }).toEqual({ ...first, trace: null });
    expect(runSeed(8).hash).not.toBe(first.hash);
  });
});

function complaintOf(failure: Error | null, seed: number): string {
  return failure === null ? '' : `${failure.message}\nrepeat: npm run sim -- --seed ${seed}`;
}
