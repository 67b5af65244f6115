/** New pins on their way: nobody waits for long for one, and each has its turn. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createImportQueue, type ImportQueue } from '#fleet/federation/import-queue.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

/** Each of these takes so long; answers which began in one round over all. */
async function round(importQueue: ImportQueue, cids: readonly string[], tookMs: number) {
  const begun: string[] = [];
  const work = () => new Promise<void>((resolve) => setTimeout(resolve, tookMs));
  for (const cid of cids) {
    if (!importQueue.isDue(cid)) continue;
    begun.push(cid);
    const waited = importQueue.begin(cid, work);
    await vi.advanceTimersByTimeAsync(Math.min(tookMs, 2000));
    await waited;
  }
  importQueue.passed(true);
  return begun.join('');
}

const letters = [...'abcdefghijklmnopqrst'];

test('a round waits for short imports, and completes them all', async () => {
  expect(await round(createImportQueue(), letters, 10)).toBe(letters.join(''));
});

test('long imports run in the background up to a limit, and the next round continues', async () => {
  const importQueue = createImportQueue();
  expect(await round(importQueue, letters, 60_000)).toBe('abcdefgh');
  expect(await round(importQueue, letters, 60_000)).toBe('');
  await vi.advanceTimersByTimeAsync(60_000);
  // Whether the first ones failed or not: they are not asked for again before the rest.
  expect(await round(importQueue, letters, 60_000)).toBe('ijklmnop');
  await vi.advanceTimersByTimeAsync(60_000);
  expect(await round(importQueue, letters, 60_000)).toBe('qrst');
  expect(await round(importQueue, letters, 60_000)).toBe('abcd');
  await vi.advanceTimersByTimeAsync(60_000);
  await importQueue.ended();
});

test('a round that did not get through goes on where it ended', async () => {
  const importQueue = createImportQueue();
  await importQueue.begin('b', async () => undefined);
  importQueue.passed(false);
  expect([importQueue.isDue('a'), importQueue.isDue('c')]).toEqual([false, true]);
  importQueue.passed(true);
  expect(importQueue.isDue('a')).toBe(true);
});
