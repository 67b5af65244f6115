/**
 * Keeps the blocks that members send while they add content, until its pin arrives through the log.
 * They count as nothing before that. A small file stays in memory. The blocks of a stream go into
 * the store under a hold, which ends when a pin has taken them all or the stream has gone quiet.
 * Any block may be dropped here, since a pin fetches what it lacks.
 */
import type { Ms } from '#base/brand.ts';
import type { BlockKey } from '../ipld/cid-text.ts';
import type { BlockStore } from '../stores/block-store.ts';
import { type PushedBlock, smallFileAdd } from '../transfer/transport.ts';
import type { VerifiedBlocks } from './verified-blocks.ts';

/** Blocks are kept for this long after the last one of their add. */
export const pushedLastMs: Ms = 30_000;
const storedBlocksMax = 100_000;
const smallFilesBytesMax = 8 * 1024 * 1024;
/** The memory that a small file takes besides its bytes. */
const smallFileCostBytes = 512;

export interface PushedBlocks {
  /** Takes a verified block. Resolves when the store is ready for more, and never rejects. */
  take(from: string, block: PushedBlock): Promise<void>;
  smallFile(key: BlockKey): Uint8Array | null;
  /** Hands over a small file, once. */
  takeSmallFile(key: BlockKey): Uint8Array | null;
  /**
   * Hands a stored block over to a pin that holds it now. Returns true if it was hashed on arrival
   * and no damage has been found since, so that it need not be read again.
   */
  adopt(key: BlockKey): boolean;
  /** The stored bytes that no pin has adopted yet. */
  bytes(): number;
  /** Gives up what has waited too long. */
  expire(): Promise<void>;
}

export interface PushedBlocksDeps {
  readonly store: BlockStore;
  readonly verifiedBlocks: VerifiedBlocks;
  readonly monoMs: () => Ms;
  readonly newGcLease: () => number;
  /** Stored blocks were given up, and may be garbage now. */
  readonly onAbandoned: () => void;
}

/** The stored blocks of one add that no pin has adopted yet. */
interface Stream {
  readonly name: string;
  readonly gcLease: number;
  readonly damageCount: number;
  readonly sizes: Map<BlockKey, number>;
  lastMs: Ms;
}

export function createPushedBlocks(deps: PushedBlocksDeps): PushedBlocks {
  const { store, verifiedBlocks, monoMs } = deps;
  /** Oldest first. */
  const smallFiles = new Map<BlockKey, { readonly bytes: Uint8Array; readonly atMs: Ms }>();
  const streams = new Map<string, Stream>();
  const streamOf = new Map<BlockKey, Stream>();
  let smallFilesBytes = 0;
  let storedBytes = 0;

  function takeSmallFile(key: BlockKey): Uint8Array | null {
    const file = smallFiles.get(key);
    if (file === undefined) return null;
    smallFiles.delete(key);
    smallFilesBytes -= file.bytes.length + smallFileCostBytes;
    return file.bytes;
  }

  function keepSmallFile({ key, bytes }: PushedBlock): void {
    takeSmallFile(key);
    smallFiles.set(key, { bytes, atMs: monoMs() });
    smallFilesBytes += bytes.length + smallFileCostBytes;
    for (const oldest of smallFiles.keys()) {
      if (smallFilesBytes <= smallFilesBytesMax) return;
      takeSmallFile(oldest);
    }
  }

  function streamNamed(name: string): Stream {
    const stream = streams.get(name) ?? {
      name,
      gcLease: deps.newGcLease(),
      damageCount: verifiedBlocks.damageCount(),
      sizes: new Map(),
      lastMs: 0,
    };
    streams.set(name, stream);
    stream.lastMs = monoMs();
    return stream;
  }

  function remove(stream: Stream, key: BlockKey): void {
    storedBytes -= stream.sizes.get(key) ?? 0;
    stream.sizes.delete(key);
    streamOf.delete(key);
    if (stream.sizes.size > 0) return;
    streams.delete(stream.name);
    store.endGcLease(stream.gcLease);
  }

  async function keepInStore(from: string, { add, key, bytes }: PushedBlock): Promise<void> {
    // Pushed blocks take at most half of the room, so that committed pins still fit.
    const fits = storedBytes + 2 * bytes.length <= store.bytesFree();
    if (!fits || streamOf.size >= storedBlocksMax || streamOf.has(key) || store.has(key)) return;
    const stream = streamNamed(`${from} ${add}`);
    stream.sizes.set(key, bytes.length);
    streamOf.set(key, stream);
    storedBytes += bytes.length;
    await verifiedBlocks.put(stream.gcLease, key, bytes);
  }

  return {
    take: async (from, block) => {
      if (block.add === smallFileAdd) return keepSmallFile(block);
      // The pin's own fetch meets the same fault of the store, and reports it.
      await keepInStore(from, block).catch(() => undefined);
    },
    smallFile: (key) => smallFiles.get(key)?.bytes ?? null,
    takeSmallFile,
    adopt: (key) => {
      const stream = streamOf.get(key);
      if (stream === undefined) return false;
      remove(stream, key);
      return stream.damageCount === verifiedBlocks.damageCount();
    },
    bytes: () => storedBytes,
    expire: async () => {
      const dueMs = monoMs() - pushedLastMs;
      for (const [key, { atMs }] of smallFiles) if (atMs <= dueMs) takeSmallFile(key);
      const due = [...streams.values()].filter(({ lastMs }) => lastMs <= dueMs);
      if (due.length === 0) return;
      for (const stream of due) for (const key of stream.sizes.keys()) remove(stream, key);
      // A collection skips the blocks that are not flushed.
      await store.settle(0);
      deps.onAbandoned();
    },
  };
}
