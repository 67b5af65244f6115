/**
 * The file format of a catalog snapshot: a magic line, the snapshot's index, the length-prefixed
 * chunks of the dump, and the SHA-256 of all that. The whole file is verified before its first
 * chunk is used, and a partial file never replaces anything. The calls are synchronous because they
 * run in the catalog's threads.
 */

import { createHash } from 'node:crypto';
import {
  closeSync,
  fdatasyncSync,
  fstatSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import type { LogIndex } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { freeBytesOfSync } from '#base/system/disk-space.ts';
import { syncPathSync } from '#base/system/durable-file.ts';
import { diskError, diskFreeBytesMin } from './disk.ts';

const magic = Buffer.from('BWSNAP1\n', 'latin1');
const headBytes = magic.length + 8;
const hashBytes = 32;
const blockBytes = 1024 * 1024;
/** Free space is checked again after this many bytes. */
const stepBytes = 8 * blockBytes;

export interface SnapshotStats {
  readonly path: string;
  readonly index: LogIndex;
  readonly bytes: number;
  /** The hash of the whole file, including its footer. */
  readonly sha256: string;
}

/**
 * Writes the file under a temporary name and renames it; it is durable on return. Throws
 * `disk-full`, leaving no file, if the log might run out of space meanwhile. A failed log write
 * ends this node's voting, and the next leader would fail the same way for the same requester.
 */
export function writeSnapshot(
  path: string,
  index: LogIndex,
  chunks: Iterable<Uint8Array>,
  freeBytes = freeBytesOfSync,
): SnapshotStats {
  const tempPath = `${path}.tmp`;
  const file = openSync(tempPath, 'w', 0o600);
  const hash = createHash('sha256');
  let bytes = 0;
  let checkedBytes = Number.NEGATIVE_INFINITY;
  const checkFreeSpace = () => {
    if (bytes - checkedBytes < stepBytes) return;
    checkedBytes = bytes;
    const free = freeBytes(dirname(path));
    if (free >= diskFreeBytesMin + 2 * stepBytes) return;
    const text = `${path} can't be written: of ${free} bytes free the log may need the rest`;
    throw new AgentError('disk-full', text);
  };
  // A full disk keeps its code across threads; errors from `chunks` are not disk errors.
  const onDisk = (work: () => void) => {
    try {
      work();
    } catch (thrown) {
      throw diskError(thrown, `${path} can't be written`);
    }
  };
  const put = (part: Uint8Array) => {
    checkFreeSpace();
    hash.update(part);
    onDisk(() => writeFileSync(file, part));
    bytes += part.length;
  };
  try {
    const head = Buffer.alloc(headBytes);
    magic.copy(head);
    head.writeBigUInt64LE(BigInt(index), magic.length);
    put(head);
    for (const chunk of chunks) {
      const length = Buffer.alloc(4);
      length.writeUInt32LE(chunk.length);
      put(length);
      put(chunk);
    }
    const footer = hash.copy().digest();
    put(footer);
    onDisk(() => fdatasyncSync(file));
  } catch (thrown) {
    rmSync(tempPath, { force: true });
    throw thrown;
  } finally {
    closeSync(file);
  }
  renameSync(tempPath, path);
  syncPathSync(dirname(path));
  return { path, index, bytes, sha256: hash.digest('hex') };
}

function readAt(file: number, position: number, length: number): Buffer {
  const out = Buffer.allocUnsafe(length);
  let done = 0;
  while (done < length) {
    const read = readSync(file, out, done, length - done, position + done);
    if (read === 0) return out.subarray(0, done);
    done += read;
  }
  return out;
}

/** Reads the file once to compare its hash; throws `damaged` naming file and offset. */
function verify(path: string, file: number): { index: LogIndex; end: number } {
  const { size } = fstatSync(file);
  const end = size - hashBytes;
  const bad = (what: string, offset: number) =>
    new AgentError('damaged', `snapshot ${path}: ${what} at offset ${offset}`);
  const head = readAt(file, 0, headBytes);
  if (end < headBytes || !head.subarray(0, magic.length).equals(magic))
    throw bad('no snapshot header', 0);
  const hash = createHash('sha256');
  for (let at = 0; at < end; at += blockBytes)
    hash.update(readAt(file, at, Math.min(blockBytes, end - at)));
  if (!hash.digest().equals(readAt(file, end, hashBytes)))
    throw bad('the SHA-256 over the file does not match the one stored', end);
  return { index: Number(head.readBigUInt64LE(magic.length)), end };
}

/** Verifies the file and hands its chunks to `use`. */
export function readSnapshot<T>(
  path: string,
  use: (index: LogIndex, chunks: Iterable<Uint8Array>) => T,
): T {
  const file = openSync(path, 'r');
  try {
    const { index, end } = verify(path, file);
    return use(index, chunksOf(path, file, end));
  } finally {
    closeSync(file);
  }
}

/** Checks chunk lengths: the hash proves that the file is unchanged, not that it is well-formed. */
function* chunksOf(path: string, file: number, end: number): Iterable<Uint8Array> {
  for (let at = headBytes; at < end;) {
    const remaining = end - at - 4;
    const length = remaining < 0 ? 0 : readAt(file, at, 4).readUInt32LE(0);
    if (length > Math.min(remaining, blockBytes))
      throw new AgentError('damaged', `snapshot ${path}: a chunk of ${length} bytes at ${at}`);
    yield readAt(file, at + 4, length);
    at += 4 + length;
  }
}
