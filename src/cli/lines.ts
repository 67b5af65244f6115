/** Reads the lines of a file in bounded memory. */
import { savedTextOf } from '#base/system/saved-text.ts';

export interface Line {
  /** The line number, counted from 1. */
  readonly number: number;
  readonly text: string;
  /** Why the line cannot be read, or null. */
  readonly error: string | null;
}

const lineOf = (number: number, text: string, bytesMax: number): Line =>
  Buffer.byteLength(text) > bytesMax
    ? { number, text: '', error: `it has over ${bytesMax} bytes` }
    : { number, text: text.trim(), error: null };

/** Splits at LF, CRLF or CR, trims each line, and skips the empty ones. */
export async function* linesOf(
  source: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncIterable<Line> {
  let number = 0;
  let unfinished = '';
  let endsInCr = false;
  for await (const chunk of savedTextOf(source)) {
    const parts = (endsInCr ? chunk.replace(/^\n/, '') : chunk).split(/\r\n|\n|\r/);
    if (chunk !== '') endsInCr = chunk.endsWith('\r');
    for (const part of parts.slice(0, -1)) {
      const line = lineOf(++number, unfinished + part, bytesMax);
      unfinished = '';
      if (line.text !== '' || line.error !== null) yield line;
    }
    if (unfinished.length <= bytesMax) unfinished += parts.at(-1);
  }
}
