/** Writes a block as its difference from a similar one, such as the last version of its folder. */
import { z } from 'zod';
import { AgentError } from '../../error.ts';

/** The largest flat folder. */
export const patchedBytesMax = 256 * 1024;
/** This many bytes of a folder always include part of a hash, unless its names are long. */
const probeBytes = 48;
/** A probe is sought only this far ahead, which bounds the time for unrelated blocks. */
const searchBytesMax = 4096;
const strideBytes = 512;
const piecesMax = 2 * Math.ceil(patchedBytesMax / probeBytes) + 1;

const offset = z.int().min(0);
const bytes = z.instanceof(Uint8Array) as z.ZodType<Uint8Array>;

/** Each piece is a range of the base, or new bytes. */
export const patchSchema = z
  .array(z.union([z.object({ start: offset, end: offset }), bytes]))
  .max(piecesMax);
export type Patch = z.infer<typeof patchSchema>;

const viewOf = ({ buffer, byteOffset, length }: Uint8Array): Buffer =>
  Buffer.from(buffer, byteOffset, length);

function commonLength(one: Buffer, other: Buffer): number {
  const most = Math.min(one.length, other.length);
  let length = 0;
  for (let end = strideBytes; end <= most; end += strideBytes) {
    if (one.compare(other, length, end, length, end) !== 0) break;
    length = end;
  }
  while (length < most && one[length] === other[length]) length += 1;
  return length;
}

/** Returns null if more than half of the block is new. */
export function patchOf(baseBytes: Uint8Array, blockBytes: Uint8Array): Patch | null {
  const base = viewOf(baseBytes);
  const block = viewOf(blockBytes);
  const patch: Patch = [];
  let baseAt = 0;
  let written = 0;
  let newBytes = 0;
  for (let at = 0; at + probeBytes <= block.length;) {
    const probe = block.subarray(at, at + probeBytes);
    const skipped = base.subarray(baseAt, baseAt + searchBytesMax).indexOf(probe);
    if (skipped < 0) {
      at += probeBytes;
      newBytes += probeBytes;
      if (newBytes > block.length / 2) return null;
      continue;
    }
    const start = baseAt + skipped;
    const length = commonLength(base.subarray(start), block.subarray(at));
    baseAt = start + length;
    patch.push(block.subarray(written, at), { start, end: baseAt });
    at += length;
    written = at;
  }
  return [...patch, block.subarray(written)];
}

/** The caller checks the result against its hash. */
export function applyPatch(base: Uint8Array, patch: Patch): Uint8Array {
  const pieces = patch.map((piece) =>
    'start' in piece ? base.subarray(piece.start, piece.end) : piece,
  );
  const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
  if (length <= patchedBytesMax) return Buffer.concat(pieces, length);
  throw new AgentError('too-large', `a patched block has more than ${patchedBytesMax} bytes`);
}
