/**
 * Reads the size and the free space of a disk. `statfs` counts in fragments (`frsize`). Its `bsize`
 * is only the preferred size of a transfer, which is 256 times larger on virtiofs.
 */
import { type StatsFs, statfsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';

export interface DiskSpace {
  readonly totalBytes: number;
  /** What a process without privileges may still write. */
  readonly freeBytes: number;
}

function spaceIn({ blocks, bavail, frsize, bsize }: StatsFs): DiskSpace {
  // A file system that has no fragments may report their size as 0.
  const unitBytes = frsize > 0 ? frsize : bsize;
  return { totalBytes: blocks * unitBytes, freeBytes: bavail * unitBytes };
}

export const diskSpaceOf = async (folder: string): Promise<DiskSpace> =>
  spaceIn(await statfs(folder));

export const freeBytesOf = async (folder: string): Promise<number> =>
  (await diskSpaceOf(folder)).freeBytes;

export const freeBytesOfSync = (folder: string): number => spaceIn(statfsSync(folder)).freeBytes;

/** The magic number of the folder's file system. */
export const fileSystemTypeOf = async (folder: string): Promise<number> =>
  (await statfs(folder)).type;
