import { tmpdir } from 'node:os';
import { expect, test, vi } from 'vitest';
import { diskSpaceOf, freeBytesOf, freeBytesOfSync } from '#base/system/disk-space.ts';
import { createResources } from '#cluster/health/resources.ts';

const disk = vi.hoisted(() => ({
  bsize: 0,
  frsize: 0,
  blocks: 1_000_000,
  bavail: 150_000,
  files: 0,
  ffree: 0,
}));

vi.mock('node:fs', async (original) => ({ ...(await original()), statfsSync: () => disk }));
vi.mock('node:fs/promises', async (original) => ({
  ...(await original()),
  statfs: async () => disk,
}));

test.each([
  ['ext4', { bsize: 4096, frsize: 4096 }],
  ['virtiofs', { bsize: 1024 * 1024, frsize: 4096 }],
  ['a file system without fragments', { bsize: 4096, frsize: 0 }],
])('space is counted in the unit of %s', async (_name, sizes) => {
  Object.assign(disk, sizes);
  const freeBytes = 614_400_000;
  expect(await createResources(tmpdir())()).toMatchObject({
    diskFreeBytes: freeBytes,
    diskPercent: 85,
  });
  expect(await diskSpaceOf(tmpdir())).toEqual({ totalBytes: 4_096_000_000, freeBytes });
  expect(await freeBytesOf(tmpdir())).toBe(freeBytes);
  expect(freeBytesOfSync(tmpdir())).toBe(freeBytes);
});

test.each([
  [{ files: 1_000_000, ffree: 999 }, 0],
  [{ files: 1_000_000, ffree: 1000 }, 614_400_000],
  [{ files: 2048, ffree: 20 }, 0],
  [{ files: 2048, ffree: 21 }, 614_400_000],
])('with the inodes %o, %i bytes are free', async (inodes, freeBytes) => {
  Object.assign(disk, { frsize: 4096, ...inodes });
  expect(await freeBytesOf(tmpdir())).toBe(freeBytes);
});
