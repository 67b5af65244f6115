/** What a member sends hardly grows with the members, by the agents' own code on a virtual clock. */
import { expect, test } from 'vitest';
import { createGossipFlock } from './gossip-cluster.ts';

const settledMs = 20_000;
const measuredMs = 40_000;

async function bytesPerSecond(count: number): Promise<number> {
  const flock = await createGossipFlock({ seed: 1, count });
  await flock.passUntil(settledMs);
  const before = flock.bytes();
  await flock.passUntil(settledMs + measuredMs);
  expect(flock.exchangesFailed()).toBe(0);
  expect(flock.blamed()).toBe(0);
  return ((flock.bytes() - before) / count / measuredMs) * 1000;
}

// Beyond some 300 it does grow (docs/decisions/0028).
test.each([25, 200])('a member of %i sends about as much as one of five', async (count) => {
  const [few, many] = [await bytesPerSecond(5), await bytesPerSecond(count)];
  expect(many).toBeLessThan(1.5 * few);
});
