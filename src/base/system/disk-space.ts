/**
 * Reads the size and the free space of a disk. `statfs` counts in fragments (`frsize`). Its `bsize`
 * is only the preferred size of a transfer, which is 256 times larger on virtiofs.
 */
import { existsSync, type StatsFs, statfsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';

export interface DiskSpace {
  readonly totalBytes: number;
  /** What a process without privileges may still write. Without inodes, that is nothing. */
  readonly freeBytes: number;
  readonly isOutOfInodes?: true;
}

/** What content leaves free on a disk, unless `content.reserveBytes` is set. */
export const reserveBytesDefault = 256 * 1024 * 1024;

/** The databases need new files too. A small file system keeps a hundredth of its inodes. */
const inodesReserved = 1000;

function spaceIn({ blocks, bavail, frsize, bsize, files, ffree }: StatsFs): DiskSpace {
  // A file system that has no fragments may report their size as 0.
  const unitBytes = frsize > 0 ? frsize : bsize;
  const totalBytes = blocks * unitBytes;
  // A file system without a table of inodes reports 0 of 0.
  if (ffree < Math.min(inodesReserved, files / 100))
    return { totalBytes, freeBytes: 0, isOutOfInodes: true };
  return { totalBytes, freeBytes: bavail * unitBytes };
}

export const diskSpaceOf = async (folder: string): Promise<DiskSpace> =>
  spaceIn(await statfs(folder));

export const freeBytesOf = async (folder: string): Promise<number> =>
  (await diskSpaceOf(folder)).freeBytes;

export const freeBytesOfSync = (folder: string): number => spaceIn(statfsSync(folder)).freeBytes;

export const noInodesText = 'the disk has no inodes left; see df -i';

/** Explains a failed write at this path, which need not exist. False if the disk does not tell. */
export function lacksInodes(path: string): boolean {
  try {
    return spaceIn(statfsSync(existsSync(path) ? path : dirname(path))).isOutOfInodes === true;
  } catch {
    return false;
  }
}

/** The magic number of the folder's file system. */
export const fileSystemTypeOf = async (folder: string): Promise<number> =>
  (await statfs(folder)).type;

/** ext4, XFS, Btrfs, ZFS, F2FS, overlayfs and tmpfs. */
const localTypes = [0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0x794c7630, 0x1021994];

/** Whether the kernel knows the folder's open files without asking a server, which may hang. */
export const isOnLocalDisk = (folder: string): Promise<boolean> =>
  fileSystemTypeOf(folder).then(
    (type) => localTypes.includes(type),
    () => false,
  );
