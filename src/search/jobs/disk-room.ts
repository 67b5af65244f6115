/**
 * Decides whether indexing may write. Its results may reach every member, so the member with the
 * least free space decides. Members gossip their free space every few seconds, and derive their
 * search index later still. Recent writes are therefore subtracted from what they report.
 */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { databaseRoom } from '#cluster/replica/snapshot-transfer.ts';

const mebibyte = 1024 * 1024;
/** A member with less than this above its reserve is near it. */
const marginBytes = 32 * mebibyte;
/** Recent writes may reach this far into the margin, or indexing would crawl towards it forever. */
const overdraftBytes = marginBytes / 2;
/**
 * Disk space for each character of results. Both kinds reach the search index. Those in the log
 * also fill the catalog, and need room for its snapshot.
 */
const diskBytesPerCharacter = { log: 10, pack: 5 } as const;
export type ResultStore = keyof typeof diskBytesPerCharacter;
/** A write shows in a member's free space within this time. */
const landsMs: Ms = 20_000;
const catalogLastsMs: Ms = 2000;

export interface MemberDisk {
  readonly name: string;
  readonly freeBytes: number;
  /** The member's `content.reserveBytes`. */
  readonly reserveBytes: number;
  /** The age of these numbers. */
  readonly ageMs: Ms;
}

export interface DiskRoomDeps {
  /** The members that are up and have reported their disk. */
  readonly disks: () => Promise<readonly MemberDisk[]>;
  /** How many nodes may be writing results at once. */
  readonly writers: () => number;
  /** The size of this node's catalog, which is about that of every member's. */
  readonly catalogBytes: () => Promise<number>;
  readonly nowMs: () => Ms;
}

export interface DiskRoom {
  /** Names the member that is near its reserve, or is null if there is none. */
  whyWaiting(): Promise<string | null>;
  /** `granted` counts the write. `later`: there may be room once recent writes are measured. */
  take(characters: number, store: ResultStore): Promise<'granted' | 'later' | 'refused'>;
}

export async function largestDatabaseIn(dir: string): Promise<number> {
  const names = (await readdir(dir)).filter((name) => name.endsWith('.sqlite'));
  // A database that is being replaced may disappear at any moment.
  const stats = await Promise.all(names.map((name) => stat(join(dir, name)).catch(() => null)));
  return Math.max(0, ...stats.map((found) => found?.size ?? 0));
}

export function createDiskRoom(deps: DiskRoomDeps): DiskRoom {
  const { nowMs } = deps;
  let catalog: { atMs: Ms; bytes: Promise<number> } | null = null;
  /** The disk space that this node's writes will take, by the second. */
  const written = new Map<number, number>();

  async function rooms() {
    if (catalog === null || nowMs() - catalog.atMs > catalogLastsMs)
      catalog = { atMs: nowMs(), bytes: deps.catalogBytes().catch(() => 0) };
    const snapshotBytes = databaseRoom.leastBytes + databaseRoom.times * (await catalog.bytes);
    return (await deps.disks()).map((disk) => {
      const reserveBytes = Math.max(disk.reserveBytes, snapshotBytes);
      return { ...disk, reserveBytes, roomBytes: disk.freeBytes - reserveBytes - marginBytes };
    });
  }

  function writtenSince(sinceMs: Ms): number {
    let bytes = 0;
    for (const [second, some] of written) if ((second + 1) * 1000 > sinceMs) bytes += some;
    return bytes;
  }

  return {
    whyWaiting: async () => {
      const near = (await rooms()).find(({ roomBytes }) => roomBytes <= 0);
      if (near === undefined) return null;
      const shown = (bytes: number): string => `${Math.round(bytes / mebibyte)} MiB`;
      const needed = shown(near.reserveBytes + marginBytes);
      const free = shown(near.freeBytes);
      return `${near.name} is near its disk reserve: ${free} free, ${needed} needed`;
    },
    take: async (characters, store) => {
      const all = await rooms();
      if (all.some(({ roomBytes }) => roomBytes <= 0)) return 'refused';
      const oldestMs = nowMs() - landsMs - Math.max(0, ...all.map(({ ageMs }) => ageMs));
      for (const second of written.keys())
        if ((second + 1) * 1000 <= oldestMs) written.delete(second);
      // The margin takes the write itself, so a batch of any size can go when nothing is recent.
      const writers = deps.writers();
      const isTight = all.some(
        ({ roomBytes, ageMs }) =>
          writers * writtenSince(nowMs() - ageMs - landsMs) > roomBytes + overdraftBytes,
      );
      if (isTight) return 'later';
      const second = Math.floor(nowMs() / 1000);
      written.set(second, (written.get(second) ?? 0) + characters * diskBytesPerCharacter[store]);
      return 'granted';
    },
  };
}
