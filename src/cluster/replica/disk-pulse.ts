/**
 * Syncs a small file beside the log now and then. A resting node writes nothing else, so a disk
 * that hangs or fails would show only when the next write needs it.
 */
import { randomBytes } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { systemCode } from '#base/error.ts';

/** All times are counted in calls of `tick`, so that a stall of this process blames no disk. */
const periodTicks = 10;
const hangTicks = 10;
const failuresMax = 2;
/** Other errors, such as a lack of descriptors, have their own reasons. */
const diskErrors = ['EIO', 'EROFS', 'ESTALE', 'ENOSPC', 'EDQUOT'];
/** About what a small entry adds to the log and the catalog. */
const pulseBytes = 16 * 1024;

export interface DiskPulse {
  /** Called every second. */
  tick(): void;
  /** How the disk fails to complete a write, as a sentence's predicate; null if it works. */
  trouble(): string | null;
  /** Does not wait for a write, which may hang for ever. */
  stop(): void;
}

export interface PulseFile {
  write(): Promise<void>;
  close(): void;
}

/**
 * The file is unlinked at once, so no start or backup ever meets it. It is emptied after each
 * write, because a full disk still takes a write in place.
 */
export function pulseFileIn(dir: string): PulseFile {
  const path = join(dir, 'pulse.snapshot');
  let handle: FileHandle | null = null;
  return {
    write: async () => {
      if (handle === null) {
        handle = await open(path, 'w', 0o600);
        await unlink(path);
      }
      try {
        // Random bytes, which a file system can't compress. A short write is continued.
        const bytes = randomBytes(pulseBytes);
        for (let at = 0; at < pulseBytes;)
          at += (await handle.write(bytes, at, pulseBytes - at, at)).bytesWritten;
        await handle.datasync();
      } finally {
        await handle.truncate(0);
      }
    },
    close: () => void handle?.close().catch(() => undefined),
  };
}

export function createDiskPulse(file: PulseFile, isNeeded: () => boolean): DiskPulse {
  let writing: Promise<void> | null = null;
  /** Since the last write began. */
  let ticks = 0;
  let failures: string[] = [];

  async function write(): Promise<void> {
    try {
      await file.write();
      failures = [];
    } catch (thrown) {
      const code = systemCode(thrown);
      failures = diskErrors.includes(code) ? [code, ...failures].slice(0, failuresMax) : [];
    }
    writing = null;
  }

  return {
    tick: () => {
      ticks += 1;
      const isDue = ticks >= periodTicks || failures.length > 0;
      if (writing !== null || !isDue) return;
      ticks = 0;
      if (isNeeded()) writing = write();
      else failures = [];
    },
    trouble: () => {
      if (writing !== null && ticks >= hangTicks) return `has hung for over ${hangTicks} s`;
      return failures.length === failuresMax ? `fails every write with ${failures[0]}` : null;
    },
    stop: () => void Promise.resolve(writing).then(file.close),
  };
}
