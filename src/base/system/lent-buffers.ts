/**
 * Reuses the buffers of large blocks. The agent maps each such buffer anew (cli/main.ts), and the
 * page faults cost more than reading, hashing and sending the block. The thread that reads keeps
 * spares, and the thread that sends gives them back. A buffer that is not given back is collected.
 */
import type { Ms } from '../brand.ts';

/** Smaller buffers come from the heap, and are cheap. */
export const lentBytesMin = 128 * 1024;
const sparesBytesMax = 16 * 1024 * 1024;
const sparesKeptMs: Ms = 1000;

/** Returns a buffer of this size, which may hold earlier bytes. */
export type Allocate = (bytes: number) => ArrayBuffer;

export interface Spares {
  readonly take: Allocate;
  put(buffer: ArrayBuffer): void;
}

export function createSpares(): Spares {
  const spares: ArrayBuffer[] = [];
  const idleTimer = setTimeout(() => {
    for (const buffer of spares.splice(0)) buffer.transfer(0);
  }, sparesKeptMs).unref();
  const keptBytes = (): number => spares.reduce((sum, { byteLength }) => sum + byteLength, 0);
  return {
    take: (bytes) => {
      const at = spares.findLastIndex(({ byteLength }) => byteLength === bytes);
      return (at < 0 ? undefined : spares.splice(at, 1)[0]) ?? new ArrayBuffer(bytes);
    },
    put: (buffer) => {
      spares.push(buffer);
      while (keptBytes() > sparesBytesMax) spares.shift()?.transfer(0);
      idleTimer.refresh();
    },
  };
}

export interface OwnBuffers {
  readonly allocate: Allocate;
  /** Copies a large block unless it was read into a buffer from `allocate`. */
  own(block: Uint8Array): Uint8Array;
}

/** For one read. Other blocks may be shared with another read, or with a pending disk write. */
export function createOwnBuffers(take: Allocate = (bytes) => new ArrayBuffer(bytes)): OwnBuffers {
  const taken = new WeakSet<ArrayBufferLike>();
  return {
    allocate: (bytes) => {
      const buffer = take(bytes);
      taken.add(buffer);
      return buffer;
    },
    own: (block) => {
      if (block.length < lentBytesMin || taken.has(block.buffer)) return block;
      const copy = new Uint8Array(take(block.length));
      copy.set(block);
      return copy;
    },
  };
}

const lenders = new WeakMap<ArrayBufferLike, () => void>();

/** Marks a buffer that only its one receiver refers to. */
export const lend = (buffer: ArrayBufferLike, takeBack: () => void): void =>
  void lenders.set(buffer, takeBack);

export const isLent = ({ buffer }: Uint8Array): boolean => lenders.has(buffer);

/**
 * Returns the whole buffer of these bytes to its lender, if it has one. Nothing may read it any
 * more, not even a pending write: it will hold another block, perhaps a private one.
 */
export function giveBack({ buffer }: Uint8Array): void {
  const takeBack = lenders.get(buffer);
  lenders.delete(buffer);
  takeBack?.();
}
