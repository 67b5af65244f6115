import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startFleet } from './modelled-fleet.ts';
import { cidAt } from './test-leader.ts';

test('100 nodes with unequal disks end within 5 points of one fill', { timeout: 600_000 }, () => {
  const prng = createPrng(1);
  const names = Array.from({ length: 100 }, (_, i) => `node-${i}`);
  const pins = Array.from({ length: 8000 }, (_, i) => {
    const bytes = Math.round(1e5 * 10 ** prng.float());
    return pinRecord(cidAt(i), prng.shuffle(names).slice(0, 3).sort(), { min: 2, max: 3, bytes });
  });
  const capacities = Object.fromEntries(names.map((name) => [name, prng.pick([1.2e8, 2e8, 5e8])]));
  const fleet = startFleet(capacities, pins);
  const fillsOf = () =>
    names.map((name) => Number(fleet.stored()[name]) / Number(capacities[name]));
  const spread = () => Math.max(...fillsOf()) - Math.min(...fillsOf());
  const before = fleet.stored();
  expect(spread()).toBeGreaterThan(0.5);
  fleet.rest();
  const gains = names.map((name) => Number(fleet.stored()[name]) - Number(before[name]));
  const needed = gains.reduce((sum, bytes) => sum + Math.max(0, bytes), 0);
  expect(spread()).toBeLessThan(0.05);
  expect(fleet.tally.bytes).toBeLessThan(1.2 * needed);
  expect(fleet.tally).toMatchObject({ returns: 0, fewestCopies: 3 });
});
