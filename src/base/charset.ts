/** Decodes a document as browsers do: by its byte order mark, its declared charset, or as UTF-8. */
import {
  getBOMEncoding,
  legacyHookDecode,
  normalizeEncoding,
} from '@exodus/bytes/encoding-browser.js';

const declaredWithinBytes = 64 * 1024;

const inHtml = /<meta\b[^>]{0,500}charset\s*=\s*["']?\s*([\w:.-]+)/i;
/** How XML, CSS and the comment that Python and editors read declare a charset. */
const atStart = [
  /^\s*<\?xml\b[^>]{0,200}encoding\s*=\s*["']([\w:.-]+)/i,
  /^@charset "([\w:.-]+)/,
  /^(?:.{0,200}\r?\n)?[#%;/].{0,200}coding[:=] *([\w.-]+)/,
];

/** The charset that a label names, or null if it names none that can be decoded. */
export function charsetNamed(label: string): string | null {
  const charset = normalizeEncoding(label);
  return charset === 'replacement' ? null : charset;
}

export function charsetOf(bytes: Uint8Array, mediaType: string): string {
  const head = legacyHookDecode(bytes.subarray(0, declaredWithinBytes), 'latin1');
  const markup = head.replace(/<!--[\s\S]*?(-->|$)/g, '');
  const patterns = mediaType.includes('html') ? [...atStart, inHtml] : atStart;
  const label = patterns.map((pattern) => pattern.exec(markup)?.[1]).find(Boolean) ?? '';
  // What was read as ASCII is not UTF-16, and UTF-8 includes ASCII.
  return (
    getBOMEncoding(bytes) ?? (/^utf|ascii/i.test(label) ? null : charsetNamed(label)) ?? 'utf-8'
  );
}

export const decodeText = (bytes: Uint8Array, mediaType: string): string =>
  legacyHookDecode(bytes, charsetOf(bytes, mediaType));
