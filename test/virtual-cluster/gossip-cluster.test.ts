/** What a member sends hardly grows with the members, by the agents' own code on a virtual clock. */
import { expect, test } from 'vitest';
import { sampleOf } from '../tables.ts';
import { createGossipCluster } from './gossip-cluster.ts';

const settledMs = 20_000;
const measuredMs = 40_000;

async function bytesPerSecond(count: number): Promise<number> {
  const cluster = await createGossipCluster({ seed: 1, count });
  await cluster.passUntil(settledMs);
  const before = cluster.bytes();
  await cluster.passUntil(settledMs + measuredMs);
  expect(cluster.exchangesFailed()).toBe(0);
  expect(cluster.blamed()).toBe(0);
  return ((cluster.bytes() - before) / count / measuredMs) * 1000;
}

// Beyond some 300 it does grow (docs/decisions/0028).
const counts = sampleOf([25, 200], (count) => count === 25);

test.each(counts)('a member of %i sends about as much as one of five', async (count) => {
  const [few, many] = [await bytesPerSecond(5), await bytesPerSecond(count)];
  expect(many).toBeLessThan(1.5 * few);
});
