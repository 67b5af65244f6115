/**
 * Streams the bytes of a UnixFS file from its DAG. It reads only a few blocks ahead, however slow
 * the reader is, and starts no read after the reader has left. The exporter's own `content()`
 * buffers the whole file, and a missing block two levels below the root causes an unhandled
 * rejection there, which ends the thread.
 */
import type { UnixFSEntry } from 'ipfs-unixfs-exporter';
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { cidText } from './cid-text.ts';
import { aheadBlockBytes, mustResize, type ReadShare } from './read-memory.ts';

const readAhead = 12;
/** Nodes that were read ahead wait while the blocks below an earlier one are read. */
const aheadMax = 2 * readAhead;
/** A reader that keeps a piece for this long leaves the memory for reading ahead to faster ones. */
const slowMs: Ms = 500;
/** It counts as slow for this many pieces, because a socket takes several at once. */
const slowPieces = 4;
/** In a crowd, a read yields this much of a leaf, and loads the leaf again for the rest. */
export const crowdedPieceBytes = 512 * 1024;
/** Parts that wait for their turn count towards the shared memory beyond this number. */
const freeParts = 8192;
const partBytes = 512;
/** A read may load this many blocks, and one more for every `bytesPerBlockMin` that it yields. */
const freeBlocks = 20_000;
const bytesPerBlockMin = 64;

/** A node of the file, with all below it, that is still to be read. */
interface Part {
  /** Where its bytes begin in the file. */
  readonly at: number;
  readonly bytes: number;
  readonly cid: CID;
  /** Where the read goes on in the file, if it has yielded the beginning of this leaf. */
  readonly resumeAt?: number;
  /** Set if it is read ahead. */
  loading?: Promise<UnixFSEntry>;
}

type Load = (cid: CID) => Promise<UnixFSEntry>;

export const sizeOf = (entry: UnixFSEntry): number =>
  entry.type === 'directory' || entry.type === 'object' ? 0 : Number(entry.size);

function malformed(cid: CID, why: string): AgentError {
  return new AgentError('bad-request', `block ${cidText(cid)} is not valid UnixFS: ${why}`);
}

/** The bytes in the node itself, and what follows them. */
function open(entry: UnixFSEntry, at: number): { own: Uint8Array; below: Part[] } {
  if (entry.type === 'raw' || entry.type === 'identity') return { own: entry.node, below: [] };
  if (entry.type !== 'file') throw malformed(entry.cid, `a file can't hold a ${entry.type}`);
  const { data: own = new Uint8Array(), blockSizes } = entry.unixfs;
  const { Links: links } = entry.node;
  if (links.length !== blockSizes.length)
    throw malformed(entry.cid, `it has ${links.length} links and ${blockSizes.length} sizes`);
  let next = at + own.length;
  const below = links.map(({ Hash }, i): Part => {
    const part = { at: next, bytes: Number(blockSizes[i]), cid: Hash };
    next += part.bytes;
    return part;
  });
  return { own, below };
}

/**
 * The bytes of `file` from `start` up to `end`; what is beyond its end is left out. Throws
 * `too-large` for a DAG that takes far more work than it yields bytes.
 */
export async function* fileBytes(
  file: UnixFSEntry,
  { start, end }: { start: number; end: number },
  load: Load,
  share: ReadShare,
): AsyncGenerator<Uint8Array> {
  const parts: Part[] = [
    { at: 0, bytes: sizeOf(file), cid: file.cid, loading: Promise.resolve(file) },
  ];
  let ahead = 1;
  let slowLeft = 0;
  let blocksLeft = freeBlocks;
  const partsBytes = (): number => Math.max(0, parts.length - freeParts) * partBytes;
  for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
    blocksLeft -= 1;
    if (blocksLeft < 0) {
      const why = `more than ${freeBlocks} blocks, and less than ${bytesPerBlockMin} bytes a block`;
      throw new AgentError('too-large', `the file ${cidText(file.cid)} has ${why}`);
    }
    if (part.loading !== undefined) ahead -= 1;
    const entry = await (part.loading ?? load(part.cid));
    if (sizeOf(entry) !== part.bytes)
      throw malformed(
        entry.cid,
        `it has ${sizeOf(entry)} bytes, but its parent records ${part.bytes}`,
      );
    const { own, below } = open(entry, part.at);
    for (const child of below.reverse())
      if (child.at < end && child.at + child.bytes > start && child.bytes > 0) parts.push(child);
    mustResize(share, partsBytes() + ahead * aheadBlockBytes);
    const isCrowded = end - start > aheadBlockBytes && share.joinCrowd();
    // Blocks arrive in request order, and the top of the stack is needed next.
    for (const soon of slowLeft > 0 || isCrowded ? [] : parts.slice(-readAhead).reverse()) {
      if (soon.loading !== undefined) continue;
      if (ahead >= aheadMax || !share.resize(partsBytes() + (ahead + 1) * aheadBlockBytes)) break;
      ahead += 1;
      soon.loading = load(soon.cid);
      soon.loading.catch(() => undefined); // thrown later, if the part is read
    }
    const from = part.resumeAt ?? Math.max(start, part.at);
    let wanted = own.subarray(from - part.at, Math.max(0, end - part.at));
    if (isCrowded && entry !== file && below.length === 0 && wanted.length > crowdedPieceBytes) {
      wanted = wanted.subarray(0, crowdedPieceBytes);
      parts.push({ at: part.at, bytes: part.bytes, cid: part.cid, resumeAt: from + wanted.length });
    }
    blocksLeft += wanted.length / bytesPerBlockMin;
    if (wanted.length === 0) continue;
    const yieldedMs = performance.now();
    yield wanted;
    slowLeft = performance.now() - yieldedMs > slowMs ? slowPieces : Math.max(0, slowLeft - 1);
  }
}
