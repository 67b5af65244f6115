/** A busy bucket gets other settings while the leader runs release 0.6. */
import { expect, test } from 'vitest';
import { master, useBucketCluster, workers } from '../e2e/bucket-cluster.ts';
import { changeRuleOfBusyBucket } from '../e2e/rule-change.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const older = programOfCommit(releasedCommits['0.6.0']);
const buckets = await useBucketCluster(
  (node) => node,
  (node) => (node === master ? older : undefined),
);
const { ask, must, makeBucket, keepBusy } = buckets;
const [worker = '', other = ''] = workers;

test('a change of rule fails no write', async () => {
  await changeRuleOfBusyBucket(buckets, { megabytes: 30 });
});

test('an editor that grants no turn is raced as before', async () => {
  await makeBucket('raced', 2, 2, [master, worker]);
  const writers = keepBusy('raced', { clients: 1, pauseMs: 20 });
  for (let keep = 1; keep <= 20; keep++) {
    await must(other, 'name', 'set', 'raced', '--keep', `${keep}`);
    const { cid } = (await ask(other, 'PUT /v1/pins/@raced', { min: 2 })).json;
    expect((await ask(other, 'DELETE /v1/pins/@raced')).json).toMatchObject({ cid });
  }
  await writers.stop();
  expect(writers.failures).toEqual([]);
  const { json } = await ask(master, 'GET /v1/names/raced?consistency=linearizable');
  expect(json.keep).toBe(20);
});
