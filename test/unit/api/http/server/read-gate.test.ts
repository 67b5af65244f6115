import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { createReadGate } from '#api/http/server/read-gate.ts';

test('a burst of reads is spread over iterations, in order, and none is lost', async () => {
  const gate = createReadGate();
  const started: number[] = [];
  for (let i = 0; i < 100; i++) gate(() => started.push(i));
  expect(started).toEqual([0, 1]);
  while (started.length < 100) {
    const before = started.length;
    await nextIteration();
    expect(started.length - before).toBeLessThanOrEqual(2);
  }
  expect(started).toEqual(Array.from({ length: 100 }, (_, i) => i));
  await nextIteration();
  gate(() => started.push(100));
  expect(started).toHaveLength(101);
});

test('reads beyond the limit are refused at once', () => {
  const gate = createReadGate();
  const refusals: string[] = [];
  for (let i = 0; i < 8200; i++) gate((error) => error && refusals.push(error.code));
  expect(refusals).toEqual(Array(6).fill('overloaded'));
});
