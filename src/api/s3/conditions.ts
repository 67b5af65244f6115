/** Evaluates the conditional headers and the range of a request. */
import type { Span } from '#content/api.ts';
import type { StoredObject } from '#content/ipld/objects/stored-object.ts';
import { S3Error } from '#files/buckets/error.ts';
import type { WriteConditions } from '#files/buckets/objects.ts';
import { preconditionFailed } from '#files/buckets/rules.ts';
import { spanOfRange } from '../http/server/ranges.ts';
import { dateOf } from './call.ts';
import { numberIn, type S3Request } from './request.ts';

/** Clients send ETags with and without quotes. */
export const etagsIn = (header: string): string[] =>
  header.split(',').map((tag) => tag.trim().replace(/^(W\/)?"(.*)"$/, '$2'));

/**
 * Throws 412 if `If-Match` or `If-Unmodified-Since` fails. Returns whether the other two say that
 * the client has the object. A file without an mtime may have changed at any time.
 */
export function isUnchanged({ headers }: S3Request, object: StoredObject, prefix = ''): boolean {
  const matches = (name: string): boolean | undefined => {
    const header = headers.get(prefix + name);
    return header === undefined
      ? undefined
      : etagsIn(header).some((tag) => [object.etag, '*'].includes(tag));
  };
  const isNewer = (name: string): boolean | undefined => {
    const sinceMs = Date.parse(headers.get(prefix + name) ?? '');
    if (Number.isNaN(sinceMs) || object.modifiedAtMs === null) return undefined;
    return object.modifiedAtMs >= sinceMs + 1000;
  };
  if (!(matches('if-match') ?? isNewer('if-unmodified-since') !== true))
    throw preconditionFailed(`${object.key} has changed, and has the ETag "${object.etag}"`);
  return matches('if-none-match') ?? isNewer('if-modified-since') === false;
}

export function writeConditionsOf({ headers }: S3Request): WriteConditions {
  const match = headers.get('if-match');
  const noneMatch = headers.get('if-none-match');
  if (noneMatch !== undefined && etagsIn(noneMatch).join() !== '*')
    throw new S3Error('NotImplemented', 'If-None-Match on a write takes only *');
  if (headers.has('if-unmodified-since') || headers.has('if-modified-since'))
    throw new S3Error('NotImplemented', 'a write takes no condition on a time; use If-Match');
  return {
    ifMatch: match === undefined ? undefined : etagsIn(match),
    mustBeNew: noneMatch !== undefined,
  };
}

export const isFailedCondition = (thrown: unknown): boolean =>
  thrown instanceof S3Error && thrown.s3Code === 'PreconditionFailed';

const sizeRunsOf = ({ info, bytes }: StoredObject) => info?.parts ?? [[bytes, 1] as const];

export const partCountOf = (object: StoredObject): number =>
  sizeRunsOf(object).reduce((sum, [, count]) => sum + count, 0);

function spanOfPart(object: StoredObject, number: number): Span {
  if (number === 0) throw new S3Error('InvalidArgument', 'partNumber begins at 1');
  let offset = 0;
  let before = number - 1;
  for (const [length, count] of sizeRunsOf(object)) {
    offset += length * Math.min(before, count);
    if (before < count && offset + length <= object.bytes) return { offset, length };
    before -= count;
  }
  throw new S3Error('InvalidPartNumber', `the object has ${partCountOf(object)} parts`);
}

/** The requested part of the object. An invalid range, or several, stand for all of it. */
export function spanIn(request: S3Request, object: StoredObject): Span | null {
  const { headers } = request;
  const number = numberIn(request, 'partNumber');
  if (number !== undefined && headers.has('range'))
    throw new S3Error('InvalidRequest', 'a request takes either a range or a part number');
  if (number !== undefined) return spanOfPart(object, number);
  const { bytes } = object;
  const [, range] = /^bytes=(.+)$/i.exec(headers.get('range') ?? '') ?? [];
  const span = range === undefined ? null : spanOfRange(range, bytes);
  const ifRange = headers.get('if-range');
  const isCurrent =
    ifRange === undefined ||
    etagsIn(ifRange).includes(object.etag) ||
    Date.parse(ifRange) === dateOf(object).getTime();
  if (span === null || !isCurrent) return null;
  if (span.length > 0) return span;
  throw new S3Error('InvalidRange', `the range lies outside the object, which has ${bytes} bytes`);
}
