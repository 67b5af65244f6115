/**
 * Computes how many more bytes may be stored: the disk's free space above the reserve, capped by
 * the operator's limit. Free space is read a few times a second, and writes since the last reading
 * are subtracted.
 */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { AgentError } from '#base/error.ts';
import { noInodesText, reserveBytesDefault } from '#base/system/disk-space.ts';
import type { EmbeddedOptions } from './options.ts';

const recheckMs = 250;

function largestDatabase(dir: string): number {
  const names = readdirSync(dir).filter((name) => name.endsWith('.sqlite'));
  // A database that is being replaced may disappear at any moment.
  const sizes = names.map((name) => statSync(join(dir, name), { throwIfNoEntry: false })?.size);
  return Math.max(0, ...sizes.map((size) => size ?? 0));
}

/** Bytes of the disk that content leaves free now. */
export function reserveOf(options: Pick<EmbeddedOptions, 'reserveBytes' | 'roomFor'>): number {
  const { reserveBytes = reserveBytesDefault, roomFor } = options;
  if (roomFor === undefined) return reserveBytes;
  const { dir, leastBytes, times } = roomFor;
  return Math.max(reserveBytes, leastBytes + times * largestDatabase(dir));
}

export interface DiskQuotaOptions {
  /** Bytes of the disk that must stay free. Called with each reading of free space. */
  readonly reserveBytes: () => number;
  /** Limit on the bytes of all blocks; null: only the disk limits them. */
  readonly storeBytesMax: number | null;
}

export interface DiskQuotaDeps {
  readonly monoMs: () => number;
  /** Free bytes of the disk, reserve included. */
  readonly diskFree: () => number;
  readonly isOutOfInodes?: () => boolean;
  /** Bytes of all blocks, and of those that are still being written. */
  readonly taken: () => { readonly bytes: number; readonly writingBytes: number };
}

export function createDiskQuota(
  deps: DiskQuotaDeps,
  { reserveBytes, storeBytesMax }: DiskQuotaOptions,
) {
  let disk = { bytes: 0, reservedBytes: 0, atMs: Number.NEGATIVE_INFINITY };

  function measure() {
    const nowMs = deps.monoMs();
    if (nowMs - disk.atMs > recheckMs)
      disk = { bytes: deps.diskFree(), reservedBytes: reserveBytes(), atMs: nowMs };
    const { reservedBytes } = disk;
    // The reading may count some of the bytes that are being written already.
    const freeBytes = Math.max(0, disk.bytes - deps.taken().writingBytes);
    return { freeBytes, reservedBytes, leftBytes: Math.max(0, freeBytes - reservedBytes) };
  }

  const allowed = (): number => (storeBytesMax ?? Infinity) - deps.taken().bytes;

  function diskFull(bytes: number, cause?: unknown): AgentError {
    const { freeBytes, reservedBytes } = measure();
    const why = deps.isOutOfInodes?.()
      ? noInodesText
      : `${freeBytes} bytes free, ${reservedBytes} bytes reserved`;
    return new AgentError('disk-full', `${bytes} bytes do not fit: ${why}`, { cause });
  }

  return {
    bytesFree: (): number => Math.max(0, Math.min(measure().leftBytes, allowed())),
    /** Refuses with `disk-full` what does not fit. */
    ensure: (bytes: number): void => {
      if (bytes <= 0) return; // stored blocks stay, even above the operator's limit
      if (bytes > measure().leftBytes) throw diskFull(bytes);
      if (bytes <= allowed()) return;
      const why = `${deps.taken().bytes} bytes are stored, content.storeBytesMax: ${storeBytesMax}`;
      throw new AgentError('disk-full', `${bytes} bytes do not fit: ${why}`);
    },
    diskFull,
    wrote: (bytes: number): void => {
      disk.bytes -= bytes;
    },
    /** Discards the cached reading because the free space has changed. */
    askAgain: (): void => {
      disk.atMs = Number.NEGATIVE_INFINITY;
    },
  };
}
