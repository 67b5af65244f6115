/** Reads a request's `Range` (RFC 9110), and frames several ranges as one body. */
import { randomUUID } from 'node:crypto';
import { ProblemError } from '#base/problem-error.ts';
import type { Span } from '#content/api.ts';
import type { Exchange } from './route.ts';

/** Each range may cost a walk from the file's root, and a whole block. */
export const rangesMax = 16;

/** null if the range is invalid. One outside the file has no positive length. */
export function spanOfRange(range: string, size: number): Span | null {
  const [whole, from, to, last] = /^(?:(\d+)-(\d*)|-(\d+))$/.exec(range) ?? [];
  const offset = from === undefined ? Math.max(0, size - Number(last)) : Number(from);
  const end = to ? Number(to) + 1 : size;
  if (whole === undefined || (to && end <= offset)) return null;
  return { offset, length: Math.min(end, size) - offset };
}

const lengthOf = (parts: readonly { readonly length: number }[]): number =>
  parts.reduce((sum, { length }) => sum + length, 0);

/**
 * The requested spans. None stands for the whole file, which answers an invalid range, a failed
 * `If-Range`, and ranges that add up to more than the file. Throws 416.
 */
export function spansOf({ request, reply }: Exchange, etag: string, size: number): Span[] {
  const { method, headers } = request;
  const [, list] = /^bytes=(.*\d.*)$/i.exec(headers.range ?? '') ?? [];
  const ifRange = headers['if-range'] ?? etag;
  // Some clients always send a range, even for an empty file.
  if (list === undefined || method !== 'GET' || ifRange !== etag || size === 0) return [];
  function refuse(text: string): never {
    reply.header('content-range', `bytes */${size}`);
    throw new ProblemError('bad-request', `Range: ${text}`, { status: 416 });
  }
  const ranges = list.split(',').flatMap((range) => range.trim() || []);
  if (ranges.length > rangesMax)
    refuse(`got ${ranges.length} ranges. It takes at most ${rangesMax}`);
  const asked = ranges.map((range) => spanOfRange(range, size));
  if (!asked.every((span) => span !== null)) return [];
  const spans = asked.filter(({ length }) => length > 0);
  if (spans.length === 0)
    refuse(`got '${headers.range?.slice(0, 80)}'. It takes bytes of the file, which has ${size}`);
  return lengthOf(spans) > size ? [] : spans;
}

export const contentRangeOf = ({ offset, length }: Span, size: number): string =>
  `bytes ${offset}-${offset + length - 1}/${size}`;

/** The body of the type `multipart/byteranges`. */
export function multipartOf(
  spans: readonly Span[],
  { type, size }: { readonly type: string; readonly size: number },
  read: (span: Span) => AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): { type: string; length: number; bytes: AsyncIterable<Uint8Array> } {
  const boundary = randomUUID();
  const pieces = spans.flatMap((span): (Buffer | Span)[] => {
    const fields = `Content-Type: ${type}\r\nContent-Range: ${contentRangeOf(span, size)}`;
    return [Buffer.from(`--${boundary}\r\n${fields}\r\n\r\n`), span, Buffer.from('\r\n')];
  });
  pieces.push(Buffer.from(`--${boundary}--\r\n`));
  async function* bytes(): AsyncGenerator<Uint8Array> {
    for (const piece of pieces) yield* Buffer.isBuffer(piece) ? [piece] : read(piece);
  }
  return {
    type: `multipart/byteranges; boundary=${boundary}`,
    length: lengthOf(pieces),
    bytes: bytes(),
  };
}
