/** Finds the charset of a previewed file. The index's detector is too large for the page. */

const sampleBytes = 1024;
const declaration = /<(?:meta|\?xml)\b[^>]{0,500}(?:charset|encoding)\s*=\s*["']?([\w-]+)/i;

/** The user chooses among these for text that names no charset. The first is the guess. */
export const legacyCharsets = [
  'windows-1252',
  'windows-1250',
  'windows-1251',
  'windows-1253',
  'windows-1254',
  'windows-1255',
  'windows-1256',
  'koi8-r',
  'shift_jis',
  'euc-jp',
  'euc-kr',
  'gb18030',
  'big5',
] as const;

/** The bytes may end inside a character. */
export const decode = (bytes: Uint8Array, charset: string, fatal = false): string =>
  new TextDecoder(charset, { fatal }).decode(bytes, { stream: true });

function isValid(bytes: Uint8Array, charset: string): boolean {
  try {
    decode(bytes, charset, true);
    return true;
  } catch {
    return false;
  }
}

/** Without a byte order mark, UTF-16 of Latin text has a zero in every other byte. */
function wideCharsetOf(head: Uint8Array): string | null {
  if (head[0] === 0xff && head[1] === 0xfe) return 'utf-16le';
  if (head[0] === 0xfe && head[1] === 0xff) return 'utf-16be';
  const zeros = (parity: number): number =>
    head.filter((byte, at) => byte === 0 && at % 2 === parity).length;
  if (zeros(0) === 0 && zeros(1) > head.length / 4) return 'utf-16le';
  return zeros(1) === 0 && zeros(0) > head.length / 4 ? 'utf-16be' : null;
}

/** null if the bytes do not say. Only those of a file that `isCut` may end inside a character. */
export function charsetOf(bytes: Uint8Array, isCut = false): string | null {
  const head = bytes.subarray(0, sampleBytes);
  const wide = wideCharsetOf(head);
  if (wide !== null) return wide;
  const utf8 = new TextDecoder().decode(bytes, { stream: isCut });
  const countOf = (pattern: RegExp): number => utf8.match(pattern)?.length ?? 0;
  // A few damaged bytes in UTF-8 must not garble all of its other characters.
  if (countOf(/[\u0080-\ufffc]/g) >= 2 * countOf(/\ufffd/g)) return 'utf-8';
  const declared = declaration.exec(decode(head, legacyCharsets[0]))?.[1];
  return declared !== undefined && isValid(bytes, declared) ? declared : null;
}

/** Text has no control characters but white space, and those that a terminal's log holds. */
export function isText(bytes: Uint8Array): boolean {
  const text = decode(bytes, charsetOf(bytes) ?? legacyCharsets[0]);
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what it looks for
  return !/[\0-\x06\x0e-\x1a\x1c-\x1f]/.test(text);
}
