/** The names of links as bytes, and their other spellings in Unicode. */
import { isUtf8 } from 'node:buffer';

/**
 * A name that `nameBytes` turns into the same bytes again. If they are not UTF-8, each byte from
 * 0x80 becomes a lone surrogate, which no path of a request may contain.
 */
export function exactName(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString('utf8');
  const escaped = (byte: string): string => String.fromCharCode(0xdc00 + byte.charCodeAt(0));
  return bytes.toString('latin1').replace(/[\x80-\xff]/g, escaped);
}

/** Latin-1 keeps the low byte of each character. */
export const encodingOf = (name: string): BufferEncoding =>
  name.isWellFormed() ? 'utf8' : 'latin1';

export const nameBytes = (name: string): Buffer => Buffer.from(name, encodingOf(name));

export const isAscii = (text: string): boolean => !/[\x80-\uffff]/.test(text);

/**
 * The composed and the decomposed form of a name, where they differ from it. They look the same,
 * but keyboards type the first and macOS has long stored the second.
 */
export function otherSpellings(name: string): string[] {
  if (isAscii(name)) return [];
  const forms = new Set([name.normalize('NFC'), name.normalize('NFD')]);
  return [...forms].filter((form) => form !== name);
}
