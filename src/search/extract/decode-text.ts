/**
 * Decodes text. A byte order mark comes first, then valid UTF-8, then the charset that the file
 * declares. The charset of any other file is detected.
 */
import { detectAll } from 'jschardet';

export interface Decoded {
  readonly text: string;
  readonly charset: string;
}

/** A declaration is looked for, and a charset detected, in this many bytes. */
const sampleBytes = 64 * 1024;

/** The detector's name of each charset that it may choose, with the name that decodes it. */
const detectable: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    [
      ...[0, 1, 2, 3, 4, 5, 6, 7, 8].map((digit) => `windows-125${digit}`),
      ...[2, 5, 7].map((part) => `iso-8859-${part}`),
      ...['koi8-r', 'koi8-u', 'ibm866', 'gb18030', 'big5', 'shift_jis', 'euc-jp', 'euc-kr'],
    ].map((name) => [name, name]),
  ),
  cp874: 'windows-874',
  'tis-620': 'windows-874',
  cp932: 'shift_jis',
  cp949: 'euc-kr',
  macroman: 'macintosh',
};

const startsWith = (bytes: Uint8Array, ...mark: number[]): boolean =>
  mark.every((byte, at) => bytes[at] === byte);

const latin1Of = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

const countOf = (text: string, pattern: RegExp): number => text.match(pattern)?.length ?? 0;

/** The charset that a label names, or null if it is unknown. */
export function charsetOf(label: string): string | null {
  try {
    return new TextDecoder(label).encoding;
  } catch {
    return null;
  }
}

function decodeUtf32(bytes: Uint8Array, isLittleEndian: boolean): string {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const characters = Array.from({ length: bytes.length >> 2 }, (_, at) => {
    const point = view.getUint32(at * 4, isLittleEndian);
    return String.fromCodePoint(point > 0x10ffff ? 0xfffd : point);
  });
  return characters.slice(1).join('');
}

/** The bytes may end inside a character. */
export function decodeAs(bytes: Uint8Array, charset: string): string {
  if (charset.startsWith('utf-32')) return decodeUtf32(bytes, charset === 'utf-32le');
  return new TextDecoder(charset).decode(bytes, { stream: true });
}

/** Without a mark, UTF-16 of an alphabet shows in every other byte, which names its block. */
export function wideCharsetOf(bytes: Uint8Array): string | null {
  if (startsWith(bytes, 0xff, 0xfe, 0, 0)) return 'utf-32le';
  if (startsWith(bytes, 0, 0, 0xfe, 0xff)) return 'utf-32be';
  if (startsWith(bytes, 0xff, 0xfe)) return 'utf-16le';
  if (startsWith(bytes, 0xfe, 0xff)) return 'utf-16be';
  const head = bytes.subarray(0, 1024);
  const share = (parity: number, byteMax: number): number =>
    head.filter((byte, at) => byte <= byteMax && at % 2 === parity).length / (head.length / 2);
  if (share(1, 6) > 0.6 && share(0, 0) < 0.05) return 'utf-16le';
  return share(0, 6) > 0.6 && share(1, 0) < 0.05 ? 'utf-16be' : null;
}

/** How HTML, XML, CSS and the comment that Python and editors read declare an encoding. */
const declarations = [
  /^\s*<\?xml\b[^>]{0,200}encoding\s*=\s*["']([\w:.-]+)/i,
  /<meta\b[^>]{0,500}charset\s*=\s*["']?\s*([\w:.-]+)/i,
  /^@charset "([\w:.-]+)/,
  /^(?:.{0,200}\r?\n)?[#%;/].{0,200}coding[:=] *([\w.-]+)/,
];

export function declaredCharset(bytes: Uint8Array): string | null {
  const head = latin1Of(bytes.subarray(0, sampleBytes)).replace(/<!--[\s\S]*?(-->|$)/g, '');
  const label = declarations.map((pattern) => pattern.exec(head)?.[1]).find(Boolean);
  return label === undefined || /^utf|ascii/i.test(label) ? null : charsetOf(label);
}

/**
 * Whether text reads as a Western language: its accented letters stand among ASCII ones, and no
 * sign is inside a word. Other scripts come out as long runs.
 */
const looksWestern = (text: string): boolean =>
  !/[À-ÿ]{4}|[\u0080-\u009f]|\p{Ll}[À-ÖØ-Þ]|\p{L}[¡-¬¯-³¶¸-¿×÷ˆ˜ƒ]+\p{L}|[£¥¦¯¼¾]\p{L}/u.test(
    text,
  ) && countOf(text, /[À-ÿ]/g) <= countOf(text, /[a-z]/gi);

const otherAlphabets = '[\\p{sc=Cyrl}\\p{sc=Grek}\\p{sc=Hebr}\\p{sc=Arab}\\p{sc=Thai}]';
const otherLetter = new RegExp(otherAlphabets, 'gu');
const besideLatin = new RegExp(`(?<=[a-zA-Z])${otherAlphabets}|${otherAlphabets}[a-zA-Z]`, 'gu');

/** Accented Latin letters that are read in another alphabet stand inside Latin words. */
const mixesAlphabets = (text: string): boolean =>
  2 * countOf(text, besideLatin) > countOf(text, otherLetter);

function detectedCharset(bytes: Uint8Array): string {
  // Lines in ASCII say nothing, and may fill the start of a file.
  const first = bytes.findIndex((byte) => byte > 0x7f);
  const start = Math.max(bytes.lastIndexOf(0x0a, first) + 1, first - 1024);
  const sample = bytes.subarray(start, start + sampleBytes);
  const options = { minimumThreshold: 0, detectEncodings: Object.keys(detectable) };
  const guesses = detectAll(sample, options).flatMap(({ encoding, confidence }) => {
    const charset = detectable[encoding?.toLowerCase() ?? ''];
    return charset === undefined ? [] : [{ charset, confidence }];
  });
  const western = 'windows-1252';
  const plausible = guesses.find(({ charset }) => !mixesAlphabets(decodeAs(sample, charset)));
  const best = plausible ?? { charset: western, confidence: 0 };
  // A few accents give the detector little to go on, and most such files are Western.
  const isDoubtful = best.confidence < 0.15 && countOf(latin1Of(sample), /[\x80-\xff]/g) < 8;
  return isDoubtful && looksWestern(decodeAs(sample, western)) ? western : best.charset;
}

/** Without `detects`, which is slow, only the ASCII characters of a legacy charset are right. */
export function decodeText(bytes: Uint8Array, { detects = true } = {}): Decoded {
  const as = (charset: string): Decoded => ({ text: decodeAs(bytes, charset), charset });
  const wide = wideCharsetOf(bytes);
  if (wide !== null) return as(wide);
  const utf8 = as('utf-8');
  const { text } = utf8;
  // ISO-2022-JP has only 7-bit bytes, so it is valid UTF-8 too.
  if (text.includes('\x1b$B') || text.includes('\x1b$@')) return as('iso-2022-jp');
  const damage = text.indexOf('\ufffd');
  if (damage < 0 || !detects || startsWith(bytes, 0xef, 0xbb, 0xbf)) return utf8;
  // A few damaged bytes in UTF-8 must not garble all of its other characters.
  const sample = text.slice(Math.max(0, damage - 500_000), damage + 500_000);
  if (countOf(sample, /[\u0080-\ufffc]/g) > 2 * countOf(sample, /\ufffd/g)) return utf8;
  return as(declaredCharset(bytes) ?? detectedCharset(bytes));
}
