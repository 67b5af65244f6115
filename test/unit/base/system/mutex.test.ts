import { expect, test } from 'vitest';
import { createMutex } from '#base/system/mutex.ts';

test('a piece of work begins when the one before is over, and each gets its own result', async () => {
  const exclusive = createMutex();
  const steps: string[] = [];
  const first = Promise.withResolvers<number>();
  const one = exclusive(() => {
    steps.push('one begins');
    return first.promise.finally(() => steps.push('one ends'));
  });
  const two = exclusive(async () => {
    steps.push('two');
    return 'second';
  });
  await new Promise(setImmediate);
  expect(steps).toEqual(['one begins']);
  first.resolve(1);
  expect(await Promise.all([one, two])).toEqual([1, 'second']);
  expect(steps).toEqual(['one begins', 'one ends', 'two']);
});

test('a failure is told to whoever asked, and the next one begins all the same', async () => {
  const exclusive = createMutex();
  const failed = exclusive(() => Promise.reject(new Error('no')));
  const next = exclusive(async () => 'done');
  await expect(failed).rejects.toThrow('no');
  expect(await next).toBe('done');
});
