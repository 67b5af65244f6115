import { expect, test } from 'vitest';
import { createDiskRoom } from '#search/jobs/disk-room.ts';

const mebibyte = 1024 * 1024;

function open(freeMebibytes: number, catalogBytes = 0) {
  const state = { nowMs: 0, measuredMs: 0, freeBytes: freeMebibytes * mebibyte };
  const reserveBytes = 256 * mebibyte;
  const room = createDiskRoom({
    disks: async () => [
      { name: 'large', freeBytes: 1e12, reserveBytes, ageMs: 0 },
      {
        name: 'small',
        freeBytes: state.freeBytes,
        reserveBytes,
        ageMs: state.nowMs - state.measuredMs,
      },
    ],
    writers: () => 2,
    catalogBytes: async () => catalogBytes,
    nowMs: () => state.nowMs,
  });
  return { state, room };
}

test('indexing waits while any member is near its reserve, and names it', async () => {
  const { state, room } = open(280);
  expect(await room.whyWaiting()).toBe(
    'small is near its disk reserve: 280 MiB free, 288 MiB needed',
  );
  expect(await room.take(1, 'log')).toBe('refused');
  state.freeBytes = 300 * mebibyte;
  expect(await room.whyWaiting()).toBeNull();
  expect(await room.take(1, 'log')).toBe('granted');
});

test('a large catalog raises the reserve, because a snapshot of it must fit', async () => {
  expect(await open(2000, 1000 * mebibyte).room.take(1, 'log')).toBe('refused');
});

test('writes count against the free space until a later measurement includes them', async () => {
  const { state, room } = open(288 + 100);
  let granted = 0;
  while ((await room.take(mebibyte, 'log')) === 'granted') granted += 1;
  expect(granted).toBe(6);
  state.nowMs = 3_600_000;
  expect(await room.take(mebibyte, 'log')).toBe('later');
  state.measuredMs = state.nowMs;
  expect(await room.take(mebibyte, 'log')).toBe('granted');
});

test('just above the margin, packs are written until it is reached', async () => {
  const { room } = open(288 + 15);
  let granted = 0;
  while ((await room.take(mebibyte, 'pack')) === 'granted') granted += 1;
  expect(granted).toBe(4);
});
