import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { type BatcherOptions, createBatcher } from '#base/system/batcher.ts';

/** Each batch doubles its items once the test ends it. A negative item fails its batch there. */
function setUp(options: Pick<BatcherOptions<number, number>, 'choose'> = {}) {
  const batches: number[][] = [];
  let running = Promise.withResolvers<void>();
  const enqueue = createBatcher<number, number>({
    ...options,
    run: async (batch) => {
      batches.push(batch.map(({ item }) => item));
      await running.promise;
      for (const { item, resolve } of batch) {
        if (item < 0) throw new Error('negative');
        resolve(2 * item);
      }
    },
  });

  async function turns(): Promise<void> {
    for (const _ of [1, 2, 3]) await nextTurn();
  }

  async function endBatch(): Promise<void> {
    await turns();
    running.resolve();
    running = Promise.withResolvers();
    await turns();
  }
  return { batches, enqueue, turns, endBatch };
}

test('the items of one turn share a batch, and later ones wait for its end', async () => {
  const { batches, enqueue, turns, endBatch } = setUp();
  const results = [enqueue(1), enqueue(2)];
  await turns();
  results.push(enqueue(3), enqueue(4));
  await turns();
  expect(batches).toEqual([[1, 2]]);
  for (const _ of [1, 2]) await endBatch();
  results.push(enqueue(5));
  await endBatch();
  expect(batches).toEqual([[1, 2], [3, 4], [5]]);
  expect(await Promise.all(results)).toEqual([2, 4, 6, 8, 10]);
});

test('an error reaches only the unsettled items of its batch', async () => {
  const { batches, enqueue, endBatch } = setUp({
    choose: (all) => [all.slice(0, 3), all.slice(3)],
  });
  const results: unknown[] = [];
  for (const item of [1, -1, 2, 3])
    void enqueue(item)
      .catch(String)
      .then((one) => results.push(one));
  for (const _ of [1, 2]) await endBatch();
  expect(batches).toEqual([[1, -1, 2], [3]]);
  expect(results).toEqual([2, 'Error: negative', 'Error: negative', 6]);
});
