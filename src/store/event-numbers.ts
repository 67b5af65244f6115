/**
 * Persists an upper bound on the event numbers in use. Subscribers see an event before it is on
 * disk, so a crash may lose it, and its number must not be reused. A limit is therefore durable
 * before numbers up to it are assigned, and after a crash numbering continues above it. After a
 * clean shutdown the limit is the last number, so there is no gap.
 */
import { constants, promises as fs } from 'node:fs';
import { join } from 'node:path';
import type { Disk } from './disk.ts';

const digits = 16;

export interface EventNumbers {
  /** Numbers up to here may have been given by an earlier run; 0: none. */
  readonly given: number;
  /** Durable when it resolves. Writes in place, so it needs no free space. */
  write(limit: number): Promise<void>;
  close(): Promise<void>;
}

export async function openEventNumbers(
  dir: string,
  disk: Pick<Disk, 'syncDir'>,
): Promise<EventNumbers> {
  const { O_RDWR, O_CREAT } = constants;
  const file = await fs.open(join(dir, 'numbers'), O_RDWR | O_CREAT, 0o600);
  const bytes = Buffer.alloc(digits);
  // Numbering then goes on from the last stored event, and the next write replaces the sector.
  const { bytesRead } = await file.read(bytes, 0, digits, 0).catch(() => ({ bytesRead: 0 }));
  const text = bytes.toString('latin1', 0, bytesRead);
  /** Whether the file's name is durable; an earlier run may have ended before it was. */
  let named = false;
  return {
    given: /^\d{16}$/.test(text) ? Number(text) : 0,
    write: async (limit) => {
      await file.write(`${String(limit).padStart(digits, '0')}\n`, 0);
      await file.datasync();
      if (!named) await disk.syncDir(dir);
      named = true;
    },
    close: () => file.close(),
  };
}
