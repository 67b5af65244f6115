/**
 * Writes large blocks past the page cache (O_DIRECT). They are synced at once and seldom read soon,
 * so caching them only evicts more useful pages, and takes a fifth of the CPU time of a large add.
 */
import { closeSync, constants, openSync, rmSync, write as writeCallback } from 'node:fs';
import { promisify } from 'node:util';
import type { Ms } from '#base/brand.ts';
import { systemCode } from '#base/error.ts';
import { blockBytesMax } from '../block-source.ts';

const write = promisify(writeCallback);
const { O_CREAT, O_DIRECT, O_EXCL, O_WRONLY } = constants;
/** The length and the address of a direct write must be multiples of the disk's sector size. */
const alignment = 4096;
const directBytesMin = 128 * 1024;
const sparesKeptMs: Ms = 1000;

/**
 * Creates the file and returns its descriptor, which has yet to be synced. Returns null, and leaves
 * no file, if the block or the file system does not allow a direct write.
 */
export type WriteDirect = (path: string, bytes: Uint8Array) => Promise<number | null>;

export function createDirectWrites(): WriteDirect {
  /** Resizable buffers, because V8 maps those at the start of a page. */
  const spares: ArrayBuffer[] = [];
  let isSupported = O_DIRECT !== undefined;
  const idleTimer = setTimeout(() => {
    for (const buffer of spares.splice(0)) buffer.resize(0);
  }, sparesKeptMs).unref();

  async function writeAligned(fd: number, bytes: Uint8Array): Promise<boolean> {
    const buffer = spares.pop() ?? new ArrayBuffer(0, { maxByteLength: blockBytesMax });
    try {
      if (buffer.byteLength < bytes.length) buffer.resize(bytes.length);
      const aligned = new Uint8Array(buffer, 0, bytes.length);
      aligned.set(bytes);
      // After a short write, the usual write finds the cause.
      return (await write(fd, aligned)).bytesWritten === bytes.length;
    } finally {
      spares.push(buffer);
      idleTimer.refresh();
    }
  }

  return async (path, bytes) => {
    const fits = bytes.length >= directBytesMin && bytes.length <= blockBytesMax;
    if (!isSupported || !fits || bytes.length % alignment !== 0) return null;
    let fd: number | null = null;
    let isWritten = false;
    try {
      fd = openSync(path, O_WRONLY | O_CREAT | O_EXCL | O_DIRECT, 0o600);
      isWritten = await writeAligned(fd, bytes);
    } catch (thrown) {
      if (systemCode(thrown) !== 'EINVAL') throw thrown;
      isSupported = false;
    } finally {
      if (!isWritten && fd !== null) closeSync(fd);
      // A file system that refuses the flag has created the file already.
      if (!isWritten) rmSync(path, { force: true });
    }
    return isWritten ? fd : null;
  };
}
