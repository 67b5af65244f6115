/** Seeded sequences of boto3 calls give the same results on three agents and on Garage. */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createNameCluster, nodes } from '../e2e/name-cluster.ts';
import type { S3Key, S3Target } from '../e2e/s3-requests.ts';
import { testSeed } from '../seed.ts';
import { clientOf, usePeers } from './clients.ts';
import { startGarageNodes } from './garage.ts';

const callCount = 200;
const { cluster, s3Url, createKey, startAll } = await createNameCluster();
let garage: Awaited<ReturnType<typeof startGarageNodes>>;
let key: S3Key;

beforeAll(async () => {
  usePeers('aws', 'garage');
  [garage] = await Promise.all([startGarageNodes(), startAll()]);
  key = await createKey('master-1');
});
afterAll(() => Promise.all([cluster.stop(), garage.end()]));

async function resultsOf(target: S3Target, seed: number): Promise<string[]> {
  const script = join(import.meta.dirname, 'random-calls.py');
  return (await clientOf(target, cluster.dir)`python3 ${script} ${seed} ${callCount}`).stdout.split(
    '\n',
  );
}

test.for(nodes.map((node, at) => [testSeed + at, node] as const))(
  'seed %d through %s',
  async ([seed, node]) => {
    const [ours, theirs] = await Promise.all([
      resultsOf({ url: s3Url(node), key }, seed),
      resultsOf(garage.s3, seed),
    ]);
    expect(ours).toHaveLength(callCount);
    for (const [at, result] of ours.entries()) expect(result, `call ${at}`).toBe(theirs[at]);
  },
);
