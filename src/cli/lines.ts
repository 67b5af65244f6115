/** Reads the lines of a file as editors and shells save it, in bounded memory. */
import { isUtf8 } from 'node:buffer';

export interface Line {
  /** The line number, counted from 1. */
  readonly number: number;
  readonly text: string;
  /** Why the line cannot be read, or null. */
  readonly error: string | null;
}

function utf16Of([first, second]: Uint8Array): string | null {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : null;
}

/** Yields UTF-8 as one character a byte, so that each line can be checked by itself. */
export async function* asUtf8(
  source: AsyncIterable<Uint8Array> | Uint8Array[],
): AsyncIterable<string> {
  let decoder: InstanceType<typeof TextDecoder> | null | undefined;
  for await (const chunk of source) {
    const encoding = decoder === undefined ? utf16Of(chunk) : null;
    decoder ??= encoding === null ? null : new TextDecoder(encoding);
    const bytes = decoder
      ? Buffer.from(decoder.decode(chunk, { stream: true }))
      : Buffer.from(chunk);
    yield bytes.toString('latin1');
  }
  yield '\n';
}

function lineOf(number: number, raw: string, bytesMax: number): Line {
  if (raw.length > bytesMax) return { number, text: '', error: `it has over ${bytesMax} bytes` };
  const bytes = Buffer.from(raw, 'latin1');
  if (isUtf8(bytes)) return { number, text: bytes.toString().trim(), error: null };
  return { number, text: '', error: 'it is not UTF-8; save the file in that encoding' };
}

/** Splits at LF, CRLF or CR, trims each line, and skips the empty ones. */
export async function* linesOf(
  source: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncIterable<Line> {
  let number = 0;
  let unfinished = '';
  let endsInCr = false;
  for await (const chunk of asUtf8(source)) {
    const parts = (endsInCr ? chunk.replace(/^\n/, '') : chunk).split(/\r\n|\n|\r/);
    endsInCr = chunk.endsWith('\r');
    for (const part of parts.slice(0, -1)) {
      const line = lineOf(++number, unfinished + part, bytesMax);
      unfinished = '';
      if (line.text !== '' || line.error !== null) yield line;
    }
    if (unfinished.length <= bytesMax) unfinished += parts.at(-1);
  }
}
