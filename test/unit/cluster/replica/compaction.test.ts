import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Status } from '#cluster/consensus/api.ts';
import { createCompaction } from '#cluster/replica/compaction.ts';

const mebibyte = 2 ** 20;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

async function startCompaction(cutEntries: number) {
  const log = { appliedIndex: 1, bytes: 8 * mebibyte, canSync: true };
  const compacted: unknown[] = [];
  createCompaction({
    storage: { checkpoint: async () => (log.canSync ? log.appliedIndex : null) },
    status: () => ({ firstIndex: 1, appliedIndex: log.appliedIndex }) as Status,
    cutEntries,
    logBytes: () => log.bytes,
    post: (event) => compacted.push(event.type === 'compact' && event.index),
    onFailure: (text) => compacted.push(text),
  }).start();
  const grow = async (entries: number, mebibytes: number) => {
    log.appliedIndex += entries;
    log.bytes += mebibytes * mebibyte;
    await vi.advanceTimersByTimeAsync(5000);
  };
  await grow(0, 0);
  return { log, compacted, grow };
}

test('small entries are compacted by their number', async () => {
  const { compacted, grow } = await startCompaction(20_000);
  await grow(19_999, 0);
  expect(compacted).toEqual([]);
  await grow(1, 0);
  expect(compacted).toEqual([20_001]);
});

test('large entries are compacted each time the log has grown by a segment', async () => {
  const { compacted, grow } = await startCompaction(20_000);
  await grow(1000, 8);
  await grow(1000, 0);
  expect(compacted).toEqual([1001]);
  await grow(0, -8);
  await grow(1000, 8);
  expect(compacted).toEqual([1001, 3001]);
});

test('a larger cutEntries lets the log grow further, but not beyond 256 MiB', async () => {
  const { compacted, grow } = await startCompaction(10_000_000);
  await grow(1000, 248);
  expect(compacted).toEqual([]);
  await grow(1000, 8);
  expect(compacted).toEqual([2001]);
});

test('the log is not compacted until the catalog is synced', async () => {
  const { log, compacted, grow } = await startCompaction(20_000);
  log.canSync = false;
  await grow(1000, 8);
  expect(compacted).toEqual([]);
  log.canSync = true;
  await grow(0, 0);
  expect(compacted).toEqual([1001]);
});
