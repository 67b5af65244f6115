/**
 * Splits a CAR (version 1 or 2) into its headers and blocks, and verifies nothing. It also takes
 * the zero padding of a Filecoin piece, and files of version 1 that were joined with `cat`.
 */
import { asyncIterableReader, readBlockHead, readHeader } from '@ipld/car/decoder';
import { varint } from 'multiformats';
import type { CID } from 'multiformats/cid';

export type CarSection =
  { readonly roots: readonly CID[] } | { readonly cid: CID; readonly bytes: Uint8Array };

/** Some packers name the empty identity CID in a file that holds only a part of a DAG. */
export const isPlaceholder = ({ multihash }: CID): boolean =>
  multihash.code === 0 && multihash.size === 0;

const zeros = Buffer.alloc(64 * 1024);

/** A header is a CBOR map. A block starts with its CID, whose first byte is 0x01 or 0x12. */
function isHeader(start: Uint8Array): boolean {
  const [, lengthBytes] = varint.decode(start);
  return (start[lengthBytes] ?? 0) >> 5 === 5;
}

/** `tooLarge` makes the error for a section over `bytesMax`, which is never buffered. */
export async function* carSections(
  source: AsyncIterable<Uint8Array>,
  bytesMax: number,
  tooLarge: (length: number) => Error,
): AsyncGenerator<CarSection> {
  const chunks = source[Symbol.asyncIterator]();
  const reader = asyncIterableReader({ [Symbol.asyncIterator]: () => chunks });
  const { exactly } = reader;
  reader.exactly = async (length, seek) => {
    if (length >= 0 && length <= bytesMax) return exactly(length, seek);
    throw tooLarge(length);
  };

  async function skipPadding(end: number): Promise<void> {
    while (reader.pos < end) {
      const part = await reader.upTo(Math.min(zeros.length, end - reader.pos));
      if (part.length === 0) return;
      if (!zeros.subarray(0, part.length).equals(part)) throw new Error('data follows its padding');
      reader.seek(part.length);
    }
  }

  try {
    if ((await reader.upTo(1)).length === 0) throw new Error('it is empty');
    const header = await readHeader(reader);
    yield { roots: header.roots };
    const end = header.version === 2 ? header.dataOffset + header.dataSize : Infinity;
    while (reader.pos < end) {
      const start = await reader.upTo(10);
      if (start.length === 0) break;
      if (start[0] === 0) await skipPadding(end);
      else if (isHeader(start)) yield { roots: (await readHeader(reader, 1)).roots };
      else {
        const { cid, blockLength } = await readBlockHead(reader);
        yield { cid, bytes: await reader.exactly(blockLength, true) };
      }
    }
    while ((await chunks.next()).done !== true); // the index of a CARv2
  } finally {
    await chunks.return?.();
  }
}
