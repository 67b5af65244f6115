/** Decides whether a renewal fits on the disks, and whether an export fits in a donor's memory. */

import { archiveOf } from '#base/wire/fleet/chain-archives.ts';
import { sizeOf } from '#base/words.ts';

/** An estimate of what Lotus's database adds to the blocks. */
const storeFactor = 1.25;
/** Public snapshots are about half as large in zstd as they are unpacked. */
const zstdFactor = 2;

export interface Disks {
  readonly repo: string;
  /** On the disk of the repository, which takes the download. */
  readonly repoFreeBytes: number;
  /** On the disk that holds the blocks. */
  readonly storeFreeBytes: number;
  readonly isOneDisk: boolean;
  /** What deleting the old store frees on the disk that holds the blocks. */
  readonly oldBytes: number;
  /** The space that stays free. */
  readonly reserveBytes: number;
}

export interface Need {
  /** The bytes that have yet to be written into the download. */
  readonly dueBytes: number;
  readonly unpackedBytes: number;
}

export type Room =
  | { readonly type: 'fits' }
  /** It fits once the old store is deleted, and the order allows that. */
  | { readonly type: 'discard' }
  | { readonly type: 'refused'; readonly why: string };

export const estimateUnpacked = (fileBytes: number, isCompressed: boolean): number =>
  isCompressed ? zstdFactor * fileBytes : fileBytes;

const refused = (why: string): Room => ({ type: 'refused', why });

export function judgeRoom(need: Need, disks: Disks, discardOld: boolean): Room {
  const { dueBytes } = need;
  const { repoFreeBytes, reserveBytes, oldBytes } = disks;
  const reserve = `the reserve of ${sizeOf(reserveBytes)}`;
  if (dueBytes > 0 && repoFreeBytes - dueBytes < reserveBytes)
    return refused(
      `the disk of ${disks.repo} has no room for the snapshot: it needs ${sizeOf(dueBytes)} ` +
        `beside ${reserve}, and ${sizeOf(repoFreeBytes)} are free. Put one on another disk, and ` +
        'use --from',
    );
  const storeBytes = need.unpackedBytes * storeFactor;
  const downloadBytes = disks.isOneDisk ? dueBytes : 0;
  const spareBytes = disks.storeFreeBytes - downloadBytes - storeBytes - reserveBytes;
  if (spareBytes >= 0) return { type: 'fits' };
  const download = downloadBytes > 0 ? ` and ${sizeOf(downloadBytes)} for the snapshot` : '';
  const lack =
    `there is no room for the new store: it needs about ${sizeOf(storeBytes)} beside ` +
    `${reserve}${download}, and ${sizeOf(disks.storeFreeBytes)} are free`;
  if (spareBytes + oldBytes < 0) return refused(`${lack}; the old one has ${sizeOf(oldBytes)}`);
  if (discardOld) return { type: 'discard' };
  return refused(
    `${lack}; --discard-old first deletes the old one (${sizeOf(oldBytes)}), with no way back`,
  );
}

export interface ExportFacts {
  readonly genesis: string | null;
  /** The size of the donor's store, and the free memory beside it. null for an external node. */
  readonly machine: { readonly storeBytes: number; readonly freeMemoryBytes: number } | null;
}

/** Why a member must not export its chain, or null. Lotus remembers every CID that it exports. */
export function exportObjection({ genesis, machine }: ExportFacts): string | null {
  const knownBytes = archiveOf(genesis)?.exportMemoryBytes ?? null;
  const neededBytes = knownBytes ?? (machine?.storeBytes ?? 0) / 2;
  if (neededBytes <= (machine?.freeMemoryBytes ?? 0)) return null;
  const free =
    machine === null ? 'its Lotus is external' : `${sizeOf(machine.freeMemoryBytes)} are free`;
  return `an export needs about ${sizeOf(neededBytes)} of memory, and ${free}`;
}
