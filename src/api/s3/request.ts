/** Reads the bucket, the key, the query and the headers of an S3 request. */
import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { S3Error } from '#files/buckets/error.ts';
import { hostNameOf } from '../http/server/access.ts';

export interface S3Request {
  readonly method: string;
  /** Whether the client uses TLS, with this node or with a proxy. */
  readonly isSecure: boolean;
  readonly hasBucketInHost: boolean;
  /** As it was sent, with its escapes. */
  readonly path: string;
  /** Empty for a request to the service. */
  readonly bucket: string;
  /** Empty for a request to a bucket. */
  readonly key: string;
  readonly query: URLSearchParams;
  /** Includes the headers that a presigned URL has in its query. */
  readonly headers: ReadonlyMap<string, string>;
}

/** Undoes the percent escapes of text that has one character for each byte. */
export function unescapedText(text: string): string {
  if (!/[%\x80-\xff]/.test(text)) return text;
  const byteOf = (_: string, hex: string): string => String.fromCharCode(Number.parseInt(hex, 16));
  const bytes = Buffer.from(text.replace(/%([0-9a-f]{2})/gi, byteOf), 'latin1');
  if (isUtf8(bytes) && !/%(?![0-9a-f]{2})/i.test(text)) return bytes.toString();
  throw new S3Error('InvalidURI', 'a path and a query must be UTF-8 with percent escapes');
}

/** A header's value has one character for each byte. */
export const asHeaderValue = (text: string): string => Buffer.from(text).toString('latin1');

function queryOf(text: string): URLSearchParams {
  if (text === '') return new URLSearchParams();
  const pairs = text.split('&').flatMap((pair): [string, string][] => {
    const [name = '', ...value] = pair.replaceAll('+', ' ').split('=');
    return pair === '' ? [] : [[unescapedText(name), unescapedText(value.join('='))]];
  });
  return new URLSearchParams(pairs);
}

/**
 * The bucket in the host name, or null. An unknown name of several labels is refused: if it had a
 * bucket after all, the start of the key would be taken for another one.
 */
function bucketInHost(
  header: string | undefined,
  isOurs: (name: string) => boolean,
): string | null {
  const name = hostNameOf(header) ?? '';
  const dot = name.indexOf('.');
  if (dot < 0 || isIP(name) !== 0 || isOurs(name)) return null;
  if (isOurs(name.slice(dot + 1))) return name.slice(0, dot);
  throw new S3Error(
    'InvalidRequest',
    `Host '${name}' is none of this node's names, with or without a bucket; ` +
      "add the endpoint's name to 'httpHosts' in its config (BELLWETHER_HTTP_HOSTS)",
  );
}

/** Whether a field of a form or a query is named like a header that describes an object. */
export const isObjectHeader = (name: string): boolean =>
  /^(x-amz-.*|cache-control|content-(disposition|encoding|language|md5|type)|expires)$/is.test(
    name,
  );

/** With version 2, `Expires` is the end of the URL. */
const isHeaderField = (name: string, query: URLSearchParams): boolean =>
  isObjectHeader(name) && !(name === 'Expires' && query.has('AWSAccessKeyId'));

export function s3RequestOf(
  raw: IncomingMessage,
  url: string,
  isOurs: (name: string) => boolean,
): S3Request {
  const [, path, search = ''] = /^(\/[^?]*)(?:\?(.*))?$/s.exec(url) ?? [];
  if (path === undefined) throw new S3Error('InvalidURI', 'the path must begin with a slash');
  const query = queryOf(search);
  const headers = new Map<string, string>();
  const sent = raw.headersDistinct;
  for (const name in sent) headers.set(name, sent[name]?.join(',') ?? '');
  for (const [name, value] of query)
    if (isHeaderField(name, query)) headers.set(name.toLowerCase(), asHeaderValue(value));
  const hosted = bucketInHost(raw.headers.host, isOurs);
  const [first = '', ...others] = unescapedText(path).slice(1).split('/');
  const bucket = hosted ?? first;
  const key = (hosted === null ? others : [first, ...others]).join('/');
  const isSecure = 'encrypted' in raw.socket || headers.get('x-forwarded-proto') === 'https';
  const hasBucketInHost = hosted !== null;
  return { method: raw.method ?? '', isSecure, hasBucketInHost, path, bucket, key, query, headers };
}

/** The object's URL, in the style of the request. */
export function objectUrlOf(request: S3Request): string {
  const { isSecure, hasBucketInHost, headers, bucket, key } = request;
  const path = hasBucketInHost ? key : `${bucket}/${key}`;
  const escaped = path.split('/').map(encodeURIComponent).join('/');
  return `${isSecure ? 'https' : 'http'}://${headers.get('host')}/${escaped}`;
}

/** A whole number in the query, or undefined. */
export function numberIn({ query }: S3Request, name: string): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  if (/^\d{1,10}$/.test(text)) return Number(text);
  throw new S3Error('InvalidArgument', `${name} takes a whole number`);
}
