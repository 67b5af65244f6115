/** No door acknowledges content that one machine can take with it. BELLWETHER_ROUNDS sets how often. */
import { test } from 'vitest';
import { runInLab } from '../lab/run.ts';

const rounds = Number(process.env.BELLWETHER_ROUNDS ?? 10);
const timeout = 60_000 + rounds * 300_000;

test.for([
  ['in a running cluster', false],
  ['in a pause', true],
] as const)(
  '%s, the node that took 16 MB over 40 Mbit/s is killed at its answer, and nothing is lost',
  { timeout },
  ([, isPaused], context) =>
    runInLab(context, 'lostAdder', { rounds, megabytes: 16, kilobits: 40_000, isPaused }),
);
