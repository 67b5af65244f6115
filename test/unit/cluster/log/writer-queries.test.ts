/** Whether the catalog's writer or a reader answers a cheap query. */
import { afterEach, expect, test, vi } from 'vitest';
import { createWriterQueries } from '#cluster/log/writer-queries.ts';

const stats = { name: 'stats', args: {} } as const;

/** A writer that is busy with a batch for `busyMs`, and answers queries after it. */
function writerBusyFor(busyMs: number) {
  let pending = Number(busyMs > 0);
  const free = new Promise((resolve) => setTimeout(resolve, busyMs));
  async function call() {
    pending += 1;
    await free;
    pending -= 1;
    return 'answer' as never;
  }
  return { call, pending: () => pending };
}

async function answered(count: number, busyMs: number, hasReader: boolean) {
  vi.useFakeTimers();
  const queries = createWriterQueries(writerBusyFor(busyMs), () => hasReader);
  const answers = Promise.all(Array.from({ length: count }, () => queries.ask(stats)));
  await vi.advanceTimersByTimeAsync(1000);
  return (await answers).filter((answer) => answer !== null).length;
}

afterEach(() => void vi.useRealTimers());

test('an idle writer leaves most of a burst to a running reader', async () => {
  expect(await answered(300, 0, true)).toBe(4);
});

test('only a large burst starts a reader', async () => {
  expect(await answered(300, 0, false)).toBe(32);
});

test('a busy writer is waited for only where no reader runs', async () => {
  expect(await answered(3, 900, false)).toBe(3);
  expect(await answered(3, 900, true)).toBe(0);
});

test('a writer whose disk hangs is not waited for', async () => {
  expect(await answered(3, 60_000, false)).toBe(0);
});
