/** One round of the scenario that busy-buckets.long.test.ts repeats with a large name. */
import { test } from 'vitest';
import { runInLab } from '../lab/run.ts';

test('a busy name is changed, rolled back and removed from 150 ms away', (context) =>
  runInLab(context, 'busyName', { roundTripMs: 150, rounds: 1, megabytes: 1 }));
