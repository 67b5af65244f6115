/** The limits of extraction for one file. A file beyond them fails alone. */
import type { Ms } from '#base/brand.ts';

/** The media type is decided from this many bytes. */
export const sniffedBytes = 8192;
export const textCharactersMax = 16 * 1024 * 1024;
export const linksMax = 1000;
export const extractMsMax: Ms = 60_000;
export const extractMegabytesMax = 768;
/** Limits the sum of the parts that are read from one zipped document. */
export const unpackedBytesMax = 256 * 1024 * 1024;
export const zipEntriesMax = 50_000;
/** Attachments of attachments are read to this depth. */
export const attachmentDepthMax = 3;
