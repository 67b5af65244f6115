/** Moves a busy bucket to another worker by its rule. The stores are the judge. */
import { randomBytes } from 'node:crypto';
import { expect } from 'vitest';
import { present } from '#base/assert.ts';
import { master, type useBucketCluster, workers } from './bucket-cluster.ts';
import { cidOfFile } from './folders.ts';
import { eventually } from './name-cluster.ts';
import { command } from './operator.ts';
import { blocksOf } from './stored-blocks.ts';

const objectMegabytesMax = 50;
const sendLimit = 'content.sendBytesPerSecond';

/** The copy runs under a send limit at first, so that puts must succeed before it has ended. */
export async function changeRuleOfBusyBucket(
  buckets: Awaited<ReturnType<typeof useBucketCluster>>,
  { megabytes, deadlineMs }: { readonly megabytes: number; readonly deadlineMs?: number },
): Promise<{ puts: number }> {
  const { cluster, must, put, storeOf, holdersOf, rootOf, allocatedOf } = buckets;
  const [staying = '', leaving = '', coming = ''] = workers;
  await buckets.makeBucket('ruled', 2, 2, [staying, leaving]);
  for (let left = megabytes; left > 0; left -= objectMegabytesMax)
    await put(`ruled/large-${left}`, randomBytes(Math.min(left, objectMegabytesMax) * 1_000_000));
  const before = await rootOf('ruled');
  await must(master, 'config', 'set', sendLimit, '250000');
  const writers = buckets.keepBusy('ruled');
  await writers.goOn();

  await must(coming, 'name', 'set', 'ruled', '--on', staying, '--on', coming);
  await eventually(`${coming} is allocated`, async () => {
    const holders = await allocatedOf('ruled');
    return holders.includes(coming) ? null : holders;
  });
  await writers.goOn();
  expect(holdersOf(before)).not.toContain(coming);
  expect(await allocatedOf('ruled')).toContain(leaving);
  await must(master, 'config', 'unset', sendLimit);
  const hasLeft = async () => (await allocatedOf('ruled')).includes(leaving) || null;
  await eventually(`${leaving} is no holder`, hasLeft, deadlineMs);
  await writers.goOn();
  await writers.stop();

  expect(writers.failures).toEqual([]);
  const root = await rootOf('ruled');
  for (const node of [staying, coming]) {
    const stored = new Set(present(blocksOf(root, [storeOf(node)]), node).map(String));
    for (const path of writers.acknowledged)
      expect(stored.has(await cidOfFile(Buffer.from(path))), path).toBe(true);
  }
  await must(master, 'name', 'rm', 'ruled');
  const [object = ''] = writers.acknowledged;
  const objectCid = await cidOfFile(Buffer.from(object));
  await eventually('no store keeps the bucket', async () => {
    const { out } = await command(cluster, master, 'gc');
    return workers.some((node) => holdersOf(objectCid).includes(node)) ? out : null;
  });
  return { puts: writers.acknowledged.length };
}
