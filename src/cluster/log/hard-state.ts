/**
 * The stored form of the hard state: what consensus must not forget, and the log's durable end at
 * the time of writing. This file also keeps the end mark, a hint of that end that follows the
 * batches within 50 ms. The mark is not synced with each update, so it may be staler after a power
 * loss, but it is never ahead of the log.
 */
import { join } from 'node:path';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import type { HardState } from '../consensus/api.ts';
import { crc32c } from './crc32c.ts';
import { type Disk, type DiskFile, readOrEmpty } from './disk.ts';

/** The end of the last durable batch; all zero before the first. */
export interface LogEnd {
  readonly seq: number;
  readonly segment: number;
  readonly offset: number;
  readonly link: number;
}

export const noEnd: LogEnd = { seq: 0, segment: 0, offset: 0, link: 0 };

export const emptyHardState: HardState = { term: 0, vote: null, leaseMsLongest: 0, fence: 0 };

export interface StoredHardState {
  readonly hardState: HardState;
  readonly end: LogEnd;
}

const count = z.int().min(0);
const stored = z.object({
  hardState: z.object({
    term: count,
    vote: z.string().nullable(),
    leaseMsLongest: z.number().min(0),
    fence: count,
    before: z.object({ term: count, vote: z.string().nullable() }).optional(),
  }),
  end: z.object({ seq: count, segment: count, offset: count, link: count }),
});

export function parseHardState(value: unknown): StoredHardState {
  return stored.parse(value);
}

const markName = 'end';
const markBytes = 64;
/** The least time between two writes of the mark. */
const markApartMs: Ms = 50;
const magic = Buffer.from('BWEND01\n', 'latin1');

function encodeMark(end: LogEnd): Buffer {
  const out = Buffer.alloc(markBytes);
  magic.copy(out, 0);
  out.writeBigUInt64LE(BigInt(end.seq), 16);
  out.writeBigUInt64LE(BigInt(end.segment), 24);
  out.writeBigUInt64LE(BigInt(end.offset), 32);
  out.writeUInt32LE(end.link, 40);
  out.writeUInt32LE(crc32c(out.subarray(12)), 8);
  return out;
}

/** Reads the end mark. A missing or damaged mark is ignored and reported in `note`. */
export async function readEndMark(
  disk: Disk,
  dir: string,
): Promise<{ end: LogEnd; note: string | null }> {
  const bytes = await readOrEmpty(disk, join(dir, markName));
  if (bytes === null) return { end: noEnd, note: 'the end mark is missing' };
  const whole =
    bytes.length === markBytes &&
    bytes.subarray(0, 8).equals(magic) &&
    bytes.readUInt32LE(8) === crc32c(bytes.subarray(12));
  if (!whole) return { end: noEnd, note: 'the end mark is damaged' };
  const end = {
    seq: Number(bytes.readBigUInt64LE(16)),
    segment: Number(bytes.readBigUInt64LE(24)),
    offset: Number(bytes.readBigUInt64LE(32)),
    link: bytes.readUInt32LE(40),
  };
  return { end, note: null };
}

export interface EndMark {
  /** Records a durable end. The newest one wins, and failures are ignored. */
  set(end: LogEnd): void;
  /** Makes the last mark durable. */
  close(): Promise<void>;
}

/** Opens the mark for writing and makes `end` durable in it. */
export async function openEndMark(disk: Disk, dir: string, end: LogEnd): Promise<EndMark> {
  const path = join(dir, markName);
  const found = await readOrEmpty(disk, path);
  if (found?.length === 0) await disk.remove(path);
  const there = found !== null && found.length > 0;
  const file: DiskFile = there ? await disk.open(path) : await disk.create(path);
  await file.write(encodeMark(end), 0);
  await file.truncate(markBytes);
  await file.sync();
  if (!there) await disk.syncDir(dir);
  let wanted: LogEnd | null = null;
  let busy: Promise<void> = Promise.resolve();
  let pause: NodeJS.Timeout | null = null;
  const writeWanted = async (): Promise<void> => {
    const next = wanted;
    wanted = null;
    // The mark is only a hint, and the next batch writes it anew.
    if (next !== null) await file.write(encodeMark(next), 0).catch(() => undefined);
  };
  /** A lone batch is marked at once, and a run of them after each pause. */
  const writeAndPause = (): void => {
    pause = null;
    if (wanted === null) return;
    busy = busy.then(writeWanted);
    pause = setTimeout(writeAndPause, markApartMs).unref();
  };
  return {
    set: (next) => {
      wanted = next;
      if (pause === null) writeAndPause();
    },
    close: async () => {
      if (pause !== null) clearTimeout(pause);
      await busy.then(writeWanted);
      await file.sync();
      await file.close();
    },
  };
}
