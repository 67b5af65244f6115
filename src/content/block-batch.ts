/**
 * Reads a list of blocks for a backup, which walks the DAGs itself because only it knows what its
 * target has. The result is a CAR in the order of the list, without the blocks that no node has.
 */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { WantedBlock } from './api.ts';
import { type BlockLoader, carHeader, sectionHead } from './ipld/car-file.ts';
import { parseCid } from './ipld/cid-text.ts';
import { readAhead } from './ipld/read-ahead.ts';
import { aheadBlockBytes } from './ipld/read-memory.ts';
import { createLoader, type ReadDeps, type ReadOptions } from './reads.ts';

const aheadLimits = { itemsMax: 64, bytesMax: 8 * 1024 * 1024 };
/** Small blocks are joined up to this size, since each part is a message to the main thread. */
const partBytesMin = 512 * 1024;

export async function* readBlockBatch(
  deps: ReadDeps,
  wanted: readonly WantedBlock[],
  options: ReadOptions,
): AsyncGenerator<Uint8Array> {
  const loaders = new Map<string, BlockLoader>();
  /** Any other buffer may be shared, for example with a pending write. */
  const ownBuffers = new WeakSet<ArrayBufferLike>();

  function allocate(bytes: number): ArrayBuffer {
    const buffer = new ArrayBuffer(bytes);
    ownBuffers.add(buffer);
    return buffer;
  }

  /** Blocks that were read ahead are too old for a minor collection, so they would pile up. */
  function joinAndFree(pieces: readonly Uint8Array[]): Uint8Array {
    const joined = Buffer.concat(pieces);
    for (const { buffer } of pieces)
      if (ownBuffers.delete(buffer)) (buffer as ArrayBuffer).transfer(0);
    return joined;
  }

  async function read({ cid: text, root }: WantedBlock): Promise<[CID, Uint8Array] | null> {
    const cid = parseCid(text, 'cid');
    const load =
      loaders.get(root) ?? createLoader(deps, parseCid(root, 'root'), { ...options, allocate });
    loaders.set(root, load);
    try {
      return [cid, await load(cid)];
    } catch (thrown) {
      const isMissing = thrown instanceof AgentError && thrown.code === 'unavailable';
      if (isMissing && !options.signal.aborted) return null;
      throw thrown;
    }
  }

  const bytesOf = ({ bytes }: WantedBlock): number => Math.min(bytes, aheadBlockBytes);
  const how = { read, bytesOf, ...aheadLimits, share: deps.memory.share() };
  yield carHeader([]);
  let part: Uint8Array[] = [];
  let partBytes = 0;
  for await (const [, found] of readAhead(wanted, how)) {
    if (found === null) continue;
    const [cid, bytes] = found;
    part.push(sectionHead(cid.bytes, bytes.length), bytes);
    partBytes += bytes.length;
    if (partBytes < partBytesMin) continue;
    yield joinAndFree(part);
    part = [];
    partBytes = 0;
  }
  if (part.length > 0) yield joinAndFree(part);
}
