/** A busy bucket of 1 GB gets another rule, and other settings from far away. */
import { describe, test } from 'vitest';
import { runInLab } from '../lab/run.ts';
import { useBucketCluster } from './bucket-cluster.ts';
import { changeRuleOfBusyBucket } from './rule-change.ts';

describe('on one machine', async () => {
  const buckets = await useBucketCluster((node) => node);

  test('a change of rule fails no write', async () => {
    console.log(await changeRuleOfBusyBucket(buckets, { megabytes: 1000, deadlineMs: 600_000 }));
  });
});

test('settings, a rollback and a removal succeed 20 times from 150 ms away', (context) =>
  runInLab(context, 'busyName', { roundTripMs: 150, rounds: 20, megabytes: 1000 }));

test('settings, a rollback and a removal succeed with a round trip of 300 ms too', (context) =>
  runInLab(context, 'busyName', { roundTripMs: 300, rounds: 5, megabytes: 1 }));
