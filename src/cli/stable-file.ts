/**
 * Reads one version of a file. The size comes from the open file, and the read fails if the file
 * changes before its end, since the bytes could then mix two versions.
 */
import { type BigIntStats, constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { setTimeout as wait } from 'node:timers/promises';
import { systemCode } from '#base/error.ts';
import { systemReason } from '#base/system-reason.ts';
import { ExitError } from './exit-code.ts';

const chunkBytes = 256 * 1024;
/** File times advance in ticks, and a second write within one tick leaves them unchanged. */
const tickMs = 20;

export interface StableFile {
  readonly bytes: number;
  readonly stats: BigIntStats;
  /** Streams the file, or its first `bytesMax` bytes. */
  read(onBytes: (count: number) => void, bytesMax: number): AsyncIterable<Uint8Array>;
  close(): Promise<void>;
}

/** `glob` leaves the entry out. A denial keeps no cause: its advice is for data folders. */
export function unreadablePath(
  path: string,
  cause: unknown,
  glob: string | null = null,
): ExitError {
  const text = `${path} can't be read: ${systemReason(cause)}`;
  if (systemCode(cause) !== 'EACCES') return new ExitError('failure', text, { cause });
  return new ExitError('failure', glob ? `${text}; --exclude '${glob}' leaves it out` : text);
}

export const changed = (path: string): ExitError =>
  new ExitError(
    'failure',
    `${path} changed while it was read, so nothing was pinned; add it again when it is at rest`,
  );

const isSame = (a: BigIntStats, b: BigIntStats): boolean =>
  a.size === b.size && a.mtimeNs === b.mtimeNs && a.ctimeNs === b.ctimeNs;

async function* chunksOf(file: FileHandle, expected: number, bytesMax: number) {
  for (let at = 0; at < bytesMax;) {
    const length = Math.min(
      chunkBytes,
      (at < expected ? Math.min(expected, bytesMax) : bytesMax) - at,
    );
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, null);
    if (bytesRead === 0) return;
    at += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

/** `followLink` is false for a file that was listed in a folder, where links are left out. */
export async function openStable(path: string, followLink: boolean): Promise<StableFile> {
  const fail = (cause: unknown): never => {
    throw cause instanceof ExitError
      ? cause
      : unreadablePath(path, cause, followLink ? null : path);
  };
  // Opening a pipe that has taken the file's place would block.
  const flags = constants.O_RDONLY | constants.O_NONBLOCK | (followLink ? 0 : constants.O_NOFOLLOW);
  const file = await open(path, flags).catch(fail);
  const before = await file.stat({ bigint: true }).catch(fail);
  const bytes = Number(before.size);

  async function* read(onBytes: (count: number) => void, bytesMax: number) {
    if (!before.isFile()) throw changed(path);
    if (Math.abs(Date.now() - Number(before.ctimeMs)) < tickMs) await wait(tickMs);
    let count = 0;
    try {
      for await (const chunk of chunksOf(file, bytes, bytesMax)) {
        count += chunk.length;
        // Files in /proc have content although their size is 0.
        if (bytes > 0 && count > bytes) throw changed(path);
        onBytes(chunk.length);
        yield chunk;
      }
      const isShort = bytesMax === bytes && count < bytes;
      if (isShort || !isSame(before, await file.stat({ bigint: true }))) throw changed(path);
    } catch (cause) {
      fail(cause);
    }
  }
  return { bytes, stats: before, read, close: () => file.close() };
}
