/** Decodes text in UTF-8, UTF-16, Latin-1 or the encoding that an HTML page names. */

const startsWith = (bytes: Uint8Array, ...mark: number[]): boolean =>
  mark.every((byte, at) => bytes[at] === byte);

/** UTF-16 has a byte order mark or, in Latin scripts, a zero in every other byte. */
function utf16Of(bytes: Uint8Array): string | null {
  if (startsWith(bytes, 0xff, 0xfe)) return 'utf-16le';
  if (startsWith(bytes, 0xfe, 0xff)) return 'utf-16be';
  const head = bytes.subarray(0, 1024);
  const zeros = (parity: number): number =>
    head.filter((byte, at) => byte === 0 && at % 2 === parity).length / (head.length / 2);
  const [even, odd] = [zeros(0), zeros(1)];
  if (odd > 0.6 && even < 0.05) return 'utf-16le';
  return even > 0.6 && odd < 0.05 ? 'utf-16be' : null;
}

function declaredEncoding(bytes: Uint8Array): string | null {
  const head = Buffer.from(bytes.subarray(0, 1024)).toString('latin1');
  const label = /<(?:meta|\?xml)\b[^>]*(?:charset|encoding)=["']?([\w-]+)/i.exec(head)?.[1];
  try {
    return label === undefined || /^utf/i.test(label) ? null : new TextDecoder(label).encoding;
  } catch {
    return null;
  }
}

/** The bytes may end inside a character. */
export function decodeText(bytes: Uint8Array): string {
  const decode = (encoding: string): string =>
    new TextDecoder(encoding).decode(bytes, { stream: true });
  const utf16 = utf16Of(bytes);
  if (utf16 !== null) return decode(utf16);
  const text = decode('utf-8');
  if (!text.includes('\ufffd')) return text;
  // A few damaged bytes in UTF-8 must not garble all of its other characters.
  const count = (pattern: RegExp): number => text.slice(0, 1_000_000).split(pattern).length;
  if (count(/[\u0080-\ufffc]/) > count(/\ufffd/)) return text;
  return decode(declaredEncoding(bytes) ?? 'windows-1252');
}

/** Whether the start of a file reads as text: it has hardly any control characters. */
export function looksLikeText(head: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is counted
  const controls = head.match(/[\x00-\x08\x0e-\x19\x1c-\x1f]/g)?.length ?? 0;
  return controls <= head.length / 100;
}
