/** CRC-32C, the checksum of everything the log store writes. Node 26.13 has none. */
import library from 'crc-32/crc32c.js';

/** The checksum of `bytes`, or of what `seed` covers followed by `bytes`. */
export const crc32c = (bytes: Uint8Array, seed = 0): number => library.buf(bytes, seed) >>> 0;
