/** Fails when an operation takes more steps than before. `bench cost --only WORD` lists them. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createCountedCluster } from './counted-cluster.ts';
import { type Steps, sumOf, totalOf } from './counters.ts';

/**
 * Only the counts that repeat within 2%. Lower one when its operation has lost steps. A put or an
 * add starts rounds that read on timers, so of its statements only the `changes` repeat.
 */
const budgets = {
  'a put': { changes: 89, commits: 11, syncs: 7 },
  'a log write': { statements: 27, changes: 18, commits: 3, syncs: 3, messages: 6 },
  'an add': { changes: 51, commits: 12, syncs: 7, messages: 37 },
  'a get': { statements: 2, commits: 0, syncs: 0, messages: 2, frames: 4, bytes: 0 },
  'a page of a listing': { statements: 2, commits: 0, syncs: 0, messages: 2, frames: 4, bytes: 0 },
};
const samplesMax = 40;

let counted: Awaited<ReturnType<typeof createCountedCluster>>;
let operations: Awaited<ReturnType<typeof counted.start>>;

beforeAll(async () => {
  counted = await createCountedCluster();
  operations = await counted.start();
});
afterAll(() => counted?.stop());

/** The steps of one operation alone. A write ends when all three catalogs have applied it. */
async function stepsOf(operation: () => Promise<unknown>, applies: number): Promise<Steps> {
  await counted.take();
  await operation();
  let steps: Steps = {};
  async function applied(): Promise<number> {
    steps = sumOf([steps, await counted.take()]);
    return totalOf(steps, 'commits: catalog');
  }
  await expect.poll(applied, { interval: 5, timeout: 30_000 }).toBeGreaterThanOrEqual(applies);
  return steps;
}

/** Background work only adds steps, and not the same ones to every sample. */
const leastOf = (all: Steps[]): Steps =>
  Object.fromEntries(
    Object.keys(all[0] ?? {}).map((step) => [step, Math.min(...all.map((one) => one[step] ?? 0))]),
  );

/** Background work seldom writes, so for these kinds one sample must keep the budget as a whole. */
const writingKinds = ['changes', 'commits', 'syncs'];

const countOf = (samples: Steps[], kind: string): number =>
  writingKinds.includes(kind)
    ? Math.min(...samples.map((steps) => totalOf(steps, kind)))
    : totalOf(leastOf(samples), kind);

test.each(Object.entries(budgets))('%s takes no more steps than %j', async (what, budget) => {
  const operation = operations[what as keyof typeof budgets];
  const samples: Steps[] = [];
  const excess = () =>
    Object.entries(budget).filter(([kind, most]) => countOf(samples, kind) > most);
  do samples.push(await stepsOf(operation, budget.commits === 0 ? 0 : 3));
  while (excess().length > 0 && samples.length < samplesMax);
  expect(excess(), JSON.stringify(leastOf(samples), null, 1)).toEqual([]);
  // A counter that has lost its hook must not pass.
  for (const [kind, most] of Object.entries(budget))
    expect(totalOf(sumOf(samples), kind), kind).toBeGreaterThanOrEqual(most / 2);
});
