/** When an agent whose store has failed looks at its disk again, and when it asks for a new start. */

import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { deserializeError } from '#base/system/call-protocol.ts';
import { catalogErrorOf } from '#cluster/log/catalog-protocol.ts';
import { diskError } from '#cluster/log/disk.ts';
import {
  createRecoveryWatch,
  isPassingDiskError,
  nextProbeMs,
  startsInRow,
  takesWrites,
} from '#cluster/replica/disk-recovery.ts';

const minute = 60_000;
const coded = (code: string): Error => Object.assign(new Error(code), { code });
/** As it arrives from the thread of the catalog. */
const fromCatalog = (thrown: unknown): AgentError => deserializeError(catalogErrorOf(thrown));
const sqlite = (errcode: number): Error => Object.assign(new Error('sqlite'), { errcode });

test.each([
  ['a log on a full disk', diskError(coded('ENOSPC'), 'the log'), true],
  ['a log beyond its quota', diskError(coded('EDQUOT'), 'the log'), true],
  ['a log on a disk that fails', diskError(coded('EIO'), 'the log'), true],
  ['a log on a disk that is read-only', diskError(coded('EROFS'), 'the log'), true],
  ['a bug in the log', diskError(new Error('entry 3 is stored after 1'), 'the log'), false],
  ['a catalog on a full disk', fromCatalog(sqlite(13)), true],
  ['a catalog on a disk that fails', fromCatalog(sqlite(10 + 256 * 3)), true],
  [
    'a catalog whose sync failed',
    fromCatalog(new AgentError('internal', 'not synced', { cause: coded('EIO') })),
    true,
  ],
  ['a damaged catalog', fromCatalog(sqlite(11)), false],
  ['a bug in the catalog', fromCatalog(new Error('a bug')), false],
  ['a folder that is gone', new AgentError('damaged', 'removed'), false],
  ['another epoch', new AgentError('epoch-mismatch', 'another'), false],
])('%s: %s', (_, error, passes) => {
  expect(isPassingDiskError(error)).toBe(passes);
});

test('probes back off, and so do restarts that did not help', () => {
  const looks = [0, 1, 2, 3, 4, 50].map((n) => nextProbeMs({ probes: n, starts: 0, ranMs: 0 }));
  expect(looks).toEqual([5000, 10_000, 20_000, 40_000, minute, minute]);
  // The store fails again a minute after such a start.
  const after = [1, 2, 3, 4, 5, 50].map((starts) =>
    nextProbeMs({ probes: 0, starts, ranMs: minute }),
  );
  expect(after.map((ms) => ms / minute)).toEqual([4, 9, 19, 39, 59, 59]);
  expect(nextProbeMs({ probes: 0, starts: 1, ranMs: 6 * minute })).toBe(5000);
  // One that wrote for an hour did help.
  expect([59 * minute, 60 * minute].map((ranMs) => startsInRow(3, ranMs))).toEqual([3, 0]);
});

test('a folder with room takes a write, and keeps nothing of it; one that is gone does not', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-return-'));
  try {
    expect(await takesWrites(dir)).toBe(true);
    expect(readdirSync(dir)).toEqual([]);
  } finally {
    rmSync(dir, { recursive: true });
  }
  expect(await takesWrites(dir)).toBe(false);
});

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

function setUp(starts = 0) {
  const disk = { isWell: false, lost: null as string | null };
  const told: string[] = [];
  let looks = 0;
  const watch = createRecoveryWatch({
    offer: { starts, startAnew: (count) => told.push(`start ${count}`), follows: () => true },
    dir: '/nowhere',
    log: { lost: async () => disk.lost },
    onFailure: (text) => told.push(text),
    takesWrites: async () => {
      looks += 1;
      return disk.isWell;
    },
  });
  return { watch, disk, told, probes: () => looks };
}
const full = new AgentError('disk-full', 'no room');

test('a disk that has room again is followed by one new start', async () => {
  const { watch, disk, told, probes: looks } = setUp();
  await vi.advanceTimersByTimeAsync(10 * minute);
  expect(looks()).toBe(0);
  watch.failed(full);
  await vi.advanceTimersByTimeAsync(10 * minute);
  expect([told, looks()]).toEqual([[], 12]);
  disk.isWell = true;
  await vi.advanceTimersByTimeAsync(10 * minute);
  expect([told, looks()]).toEqual([['start 1'], 13]);
});

test('after a new start that did not help the next one waits', async () => {
  const { watch, disk, told } = setUp(2);
  disk.isWell = true;
  watch.failed(full);
  await vi.advanceTimersByTimeAsync(9 * minute);
  expect(told).toEqual([]);
  await vi.advanceTimersByTimeAsync(minute);
  expect(told).toEqual(['start 3']);
});

test('damage, a folder that was replaced, and an agent that stops are never followed by one', async () => {
  const damaged = setUp();
  damaged.disk.isWell = true;
  damaged.watch.failed(new AgentError('damaged', 'a bad row'));
  const replaced = setUp();
  replaced.watch.failed(full);
  Object.assign(replaced.disk, { isWell: true, lost: '/data/log/1' });
  const stopped = setUp();
  stopped.disk.isWell = true;
  stopped.watch.failed(full);
  await stopped.watch.stop();
  await vi.advanceTimersByTimeAsync(minute);
  // Also when the one that was there comes back.
  replaced.disk.lost = null;
  await vi.advanceTimersByTimeAsync(60 * minute);
  expect([damaged.told, stopped.told]).toEqual([[], []]);
  expect([replaced.told, replaced.probes()]).toEqual([['the data folder is lost'], 1]);
});
