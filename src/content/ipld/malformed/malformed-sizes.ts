/**
 * Recognises the file nodes that releases up to 0.3.0 wrote with a size of 2^31 to 2^32-1 bytes.
 * Such a size takes five bytes: they wrote its lowest eight bits into the first, and left
 * uninitialised memory in the others. The rest of the node is right, and determines the size.
 *
 * Only a node's own size and that of its last child can be hit, because no full subtree of any
 * profile has such a size. The right node is as long as the malformed one.
 */
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { dagPbCode } from '../cid-text.ts';

type Load = (cid: CID) => Promise<Uint8Array>;

/** No node with fewer bytes below it is malformed, or has a malformed node below it. */
export const malformedBytesMin = 2 ** 31;
const sizeBytes = 5;

const linkTag = 0x12;
const dataTag = 0x0a;
const hashTag = 0x0a;
/** The type `file`, and the tag of the node's size. */
const head = Buffer.of(0x08, 0x02, 0x18);
const blockSizeTag = 0x20;

/** Where the sizes of an inner file node are. */
interface Layout {
  readonly links: number;
  readonly lastLinkAt: number;
  readonly ownSizeAt: number;
}

interface Mended {
  readonly block: Uint8Array;
  readonly bytes: number;
}

/** Skips the links without decoding them, since every node of every read comes here. */
function layoutOf(block: Uint8Array): Layout | null {
  let at = 0;
  let links = 0;
  let lastLinkAt = 0;
  for (; block[at] === linkTag; links++) {
    const [length, lengthBytes] = varint.decode(block, at + 1);
    lastLinkAt = at + 1 + lengthBytes;
    at = lastLinkAt + length;
  }
  if (links === 0 || block[at] !== dataTag) return null;
  const [length, lengthBytes] = varint.decode(block, at + 1);
  const dataAt = at + 1 + lengthBytes;
  const isFile = head.equals(block.subarray(dataAt, dataAt + head.length));
  if (!isFile || dataAt + length !== block.length) return null;
  return { links, lastLinkAt, ownSizeAt: dataAt + head.length };
}

/** The sum of `count` sizes of children, if they fill the block from `start` to `end`. */
function sumOf(block: Uint8Array, start: number, end: number, count: number): number | null {
  let at = start;
  let sum = 0;
  for (let i = 0; i < count; i++) {
    if (at >= end - 1 || block[at] !== blockSizeTag) return null;
    const [size, length] = varint.decode(block, at + 1);
    sum += size;
    at += 1 + length;
  }
  return at === end ? sum : null;
}

/** Writes `size` at each place, if each has the byte that the faulty encoder wrote for it. */
function withSize(block: Uint8Array, size: number, places: readonly number[]): Uint8Array | null {
  if (size < malformedBytesMin || size >= 2 * malformedBytesMin) return null;
  if (places.some((at) => block[at] !== size % 256)) return null;
  const copy = Uint8Array.from(block);
  for (const at of places) varint.encodeTo(size, copy, at);
  return copy;
}

/** The node's own size is the sum of its children. */
function mendOwnSize(block: Uint8Array, { links, ownSizeAt }: Layout): Mended | null {
  const bytes = sumOf(block, ownSizeAt + sizeBytes, block.length, links);
  const mended = bytes === null ? null : withSize(block, bytes, [ownSizeAt]);
  return bytes === null || mended === null ? null : { block: mended, bytes };
}

/** The last child has what the others leave of the node's own size. */
function mendLastSize(block: Uint8Array, { links, ownSizeAt }: Layout): Uint8Array | null {
  const lastAt = block.length - sizeBytes;
  if (block[lastAt - 1] !== blockSizeTag) return null;
  const [bytes, length] = varint.decode(block, ownSizeAt);
  const others = sumOf(block, ownSizeAt + length, lastAt - 1, links - 1);
  return others === null ? null : withSize(block, bytes - others, [lastAt]);
}

/** With a single child both sizes are hit, and only the child knows them. */
function mendBothSizes(block: Uint8Array, layout: Layout, child: Uint8Array): Uint8Array | null {
  const childLayout = layoutOf(child);
  const below = childLayout && mendOwnSize(child, childLayout);
  return below && withSize(block, below.bytes, [layout.ownSizeAt, block.length - sizeBytes]);
}

/** The child of a node that has only one, and two sizes of five bytes. */
function onlyChildOf(block: Uint8Array, { links, lastLinkAt, ownSizeAt }: Layout): CID | null {
  const fits = links === 1 && ownSizeAt + 2 * sizeBytes + 1 === block.length;
  if (!fits || block[ownSizeAt + sizeBytes] !== blockSizeTag || block[lastLinkAt] !== hashTag)
    return null;
  const [cid] = CID.decodeFirst(block.subarray(lastLinkAt + 2));
  return cid.code === dagPbCode ? cid : null;
}

/** A block that is cut off, or is no dag-pb, is left to the decoder to refuse. */
function orNull<T>(parse: () => T | null): T | null {
  try {
    return parse();
  } catch {
    return null;
  }
}

/** Returns the block as it should have been written. Any other block is returned itself. */
export async function mendSizes(cid: CID, block: Uint8Array, load: Load): Promise<Uint8Array> {
  const layout = cid.code === dagPbCode ? orNull(() => layoutOf(block)) : null;
  if (layout === null) return block;
  const only = orNull(() => onlyChildOf(block, layout));
  const mended =
    only === null
      ? (orNull(() => mendOwnSize(block, layout))?.block ??
        orNull(() => mendLastSize(block, layout)))
      : await load(only).then((child) => orNull(() => mendBothSizes(block, layout, child)));
  return mended === null || Buffer.compare(mended, block) === 0 ? block : mended;
}
