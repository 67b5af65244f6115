/**
 * `Range` requests (RFC 9110). One byte range is served as a partial response. An invalid range,
 * several ranges or a failed `If-Range` get the whole file.
 */
import type { Span } from '../content/api.ts';
import { ProblemError } from './problem.ts';
import type { Exchange } from './route.ts';

const oneRange = /^bytes=(?:(\d+)-(\d*)|-(\d+))$/i;

/** The requested span, or undefined for the whole file. Throws 416 if it is out of range. */
export function spanOf({ request, reply }: Exchange, etag: string, size: number): Span | undefined {
  const { method, headers } = request;
  const range = oneRange.exec(headers.range ?? '');
  const ifRange = headers['if-range'] ?? etag;
  // Some clients always send a range, even for an empty file.
  if (range === null || method !== 'GET' || ifRange !== etag || size === 0) return undefined;
  const [, from, to, last] = range;
  const offset = from === undefined ? Math.max(0, size - Number(last)) : Number(from);
  const end = to ? Number(to) + 1 : size;
  if (to && end <= offset) return undefined;
  if (offset < size) return { offset, length: Math.min(end, size) - offset };
  reply.header('content-range', `bytes */${size}`);
  const text = `Range: got '${headers.range}'. It takes bytes of the file, which has ${size}`;
  throw new ProblemError('bad-request', text, { status: 416 });
}

/** `Content-Range` of the answer. */
export const rangeText = ({ offset, length }: Span, size: number): string =>
  `bytes ${offset}-${offset + length - 1}/${size}`;
