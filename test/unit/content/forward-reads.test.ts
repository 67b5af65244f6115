/** When a forwarded read reaches its engine, and how it fails without one. */
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { ContentReads } from '#content/api.ts';
import { forwardReads } from '#content/forward-reads.ts';

test('reads wait until the engine is ready, and keep their arguments', async () => {
  const asked: unknown[] = [];
  const engine: Pick<ContentReads, 'ls' | 'cat'> = {
    ls: async (...args) => {
      asked.push(args);
      return [];
    },
    async *cat(...args) {
      asked.push(args);
      yield Buffer.from('bytes');
    },
  };
  const ready = Promise.withResolvers<void>();
  const reads = forwardReads(
    () => engine as ContentReads,
    () => ready.promise,
  );
  const span = { offset: 1, length: 5 };
  const results = Promise.all([reads.ls('cid', 'a'), text(reads.cat('cid', 'b', { span }))]);
  await nextTurn();
  expect(asked).toEqual([]);
  ready.resolve();
  expect(await results).toEqual([[], 'bytes']);
  expect(asked).toEqual([
    ['cid', 'a'],
    ['cid', 'b', { span }],
  ]);
});

test('without an engine a call rejects, and a stream throws before it is read', async () => {
  const reads = forwardReads(() => {
    throw new Error('not joined');
  });
  await expect(reads.ls('cid', '')).rejects.toThrow('not joined');
  expect(() => reads.cat('cid', '')).toThrow('not joined');
});
