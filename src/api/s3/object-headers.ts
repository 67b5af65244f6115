/** The headers that are stored with an object, and those that ask for what is not served. */
import type { StoredHeaders } from '#base/wire/files/object-info.ts';
import { S3Error } from '#files/buckets/error.ts';
import { asHeaderValue, type S3Request } from './request.ts';

const metaPrefix = 'x-amz-meta-';
export const cidHeader = 'x-bellwether-cid';
/** It has the CID too, unless the user has stored a value of that name. */
export const cidMetaHeader = `${metaPrefix}cid`;
const metaBytesMax = 2048;
const storedBytesMax = 8192;
const standardNames = [
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'content-type',
  'expires',
];

const isStorable = ([name, value]: readonly [string, string]): boolean =>
  (standardNames.includes(name) || /^x-amz-meta-[\w!#$%&'*+.^`|~-]+$/.test(name)) &&
  /^[\t\x20-\x7e\x80-\xff]*$/.test(value);

const bytesOfAll = (headers: readonly (readonly [string, string])[]): number =>
  headers.reduce(
    (sum, [name, value]) => sum + name.replace(metaPrefix, '').length + value.length,
    0,
  );

export function storedHeadersOf({ headers }: S3Request): StoredHeaders {
  const given = new Map(headers);
  const codings = headers.get('content-encoding')?.split(',') ?? [];
  const kept = codings.filter((coding) => coding.trim() !== 'aws-chunked');
  given.set('content-encoding', kept.join(',').trim());
  const meta = [...given].filter(([name]) => name.startsWith(metaPrefix));
  const all = [
    ...meta,
    ...[...given].filter(([name, value]) => value && standardNames.includes(name)),
  ];
  if (!all.every(isStorable))
    throw new S3Error('InvalidArgument', 'the metadata has a character that no header may have');
  if (bytesOfAll(meta) <= metaBytesMax && bytesOfAll(all) <= storedBytesMax)
    return Object.fromEntries(all);
  throw new S3Error(
    'MetadataTooLarge',
    `an object has at most ${metaBytesMax} bytes of metadata, and ${storedBytesMax} of headers`,
  );
}

/** Anybody can import an object's node, so its headers are filtered again when they are sent. */
export function sentHeadersOf(stored: StoredHeaders, { query }: S3Request): Record<string, string> {
  const overrides = standardNames.flatMap((name): [string, string][] => {
    const value = query.get(`response-${name}`);
    return value === null ? [] : [[name, asHeaderValue(value)]];
  });
  if (!overrides.every(isStorable))
    throw new S3Error(
      'InvalidArgument',
      'a response- field has a character that no header may have',
    );
  return Object.fromEntries([...Object.entries(stored).filter(isStorable), ...overrides]);
}

/** Headers of unsupported features. Each is refused unless its value matches `harmless`. */
const unsupported: readonly (readonly [name: RegExp, what: string, harmless?: RegExp])[] = [
  [/^x-amz-(copy-source-)?server-side-encryption/, 'encryption on the server'],
  [/^x-amz-(bucket-)?object-lock-/, 'object locks', /^(false|off)$/i],
  [/^x-amz-website-redirect-location$/, 'redirects'],
  [/^(x-amz-write-offset-bytes|content-range)$/, 'writes to a part of an object'],
  [/^x-amz-if-match-/, 'conditions on sizes and times'],
];

/** A client must not believe that its object is encrypted or locked. */
export function refuseUnsupported({ headers }: S3Request): void {
  for (const [name, value] of headers) {
    const [, what, harmless] = unsupported.find(([pattern]) => pattern.test(name)) ?? [];
    if (what !== undefined && value !== '' && !harmless?.test(value))
      throw new S3Error('NotImplemented', `${name}: this server has no ${what}`);
  }
}
