/**
 * How much more may be stored here: what the disk has left above its reserve, and no more in all
 * than the operator allows. The disk is asked a few times a second; what was written since then is
 * reckoned.
 */
import { AgentError } from '../../base/error.ts';

const recheckMs = 250;

export interface DiskQuotaOptions {
  /** Bytes of the disk that stay free; asked as often as the disk is. */
  readonly reserveBytes: () => number;
  /** At most so many bytes of blocks; null: what the disk holds. */
  readonly storeBytesMax: number | null;
}

export interface DiskQuotaDeps {
  readonly monoMs: () => number;
  /** Free bytes of the disk, reserve included. */
  readonly diskFree: () => number;
  /** Bytes of all blocks, and of those among them that are still on their way to the disk. */
  readonly taken: () => { readonly bytes: number; readonly writingBytes: number };
}

export function createDiskQuota(
  deps: DiskQuotaDeps,
  { reserveBytes, storeBytesMax }: DiskQuotaOptions,
) {
  let disk = { bytes: 0, reservedBytes: 0, atMs: Number.NEGATIVE_INFINITY };

  function look() {
    const nowMs = deps.monoMs();
    if (nowMs - disk.atMs > recheckMs)
      disk = { bytes: deps.diskFree(), reservedBytes: reserveBytes(), atMs: nowMs };
    const { reservedBytes } = disk;
    const freeBytes = disk.bytes - deps.taken().writingBytes;
    return { freeBytes, reservedBytes, leftBytes: Math.max(0, freeBytes - reservedBytes) };
  }

  const allowed = (): number => (storeBytesMax ?? Infinity) - deps.taken().bytes;

  function diskFull(bytes: number, cause?: unknown): AgentError {
    const { freeBytes, reservedBytes } = look();
    const why = `${freeBytes} bytes free, ${reservedBytes} bytes reserved`;
    return new AgentError('disk-full', `${bytes} bytes do not fit: ${why}`, { cause });
  }

  return {
    bytesFree: (): number => Math.max(0, Math.min(look().leftBytes, allowed())),
    /** Refuses with `disk-full` what does not fit. */
    ensure: (bytes: number): void => {
      if (bytes <= 0) return; // what is here already stays, also above the operator's limit
      if (bytes > look().leftBytes) throw diskFull(bytes);
      if (bytes <= allowed()) return;
      const why = `${deps.taken().bytes} bytes are stored, content.storeBytesMax: ${storeBytesMax}`;
      throw new AgentError('disk-full', `${bytes} bytes do not fit: ${why}`);
    },
    diskFull,
    wrote: (bytes: number): void => {
      disk.bytes -= bytes;
    },
    /** The disk is asked anew: it has more room than is known here, or less. */
    askAgain: (): void => {
      disk.atMs = Number.NEGATIVE_INFINITY;
    },
  };
}
