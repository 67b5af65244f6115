/** Fails when three resting voters take more steps than before. See `bench cost --only rest`. */
import { setTimeout as wait } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { createCountedCluster } from './counted-cluster.ts';
import { type Steps, totalOf } from './counters.ts';

/** The only syncs are each voter's probe of its disk, once in 10 s. */
const budgetOfASecond = { commits: 0, syncs: 0.3, frames: 32, timers: 62 };
/** Most periods divide this. */
const sampleMs = 10_000;
const samplesMax = 6;

test(`a second of rest takes no more steps than ${JSON.stringify(budgetOfASecond)}`, async () => {
  const { cluster, take, stop } = await createCountedCluster();
  onTestFinished(stop);
  cluster.startAll();
  await cluster.voters(cluster.nodes.length);
  let steps: Steps = await take();
  const rateOf = (kind: string): number => (totalOf(steps, kind) * 1000) / sampleMs;
  const excess = () =>
    Object.entries(budgetOfASecond).filter(([kind, most]) => rateOf(kind) > most);
  let samples = 0;
  do {
    await wait(sampleMs);
    steps = await take();
    samples += 1;
  } while (excess().length > 0 && samples < samplesMax);
  expect(excess(), JSON.stringify(steps, null, 1)).toEqual([]);
  // A counter that has lost its hook must not pass.
  for (const [kind, most] of Object.entries(budgetOfASecond))
    expect(rateOf(kind), kind).toBeGreaterThanOrEqual(most / 2);
});
