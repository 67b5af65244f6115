/**
 * Opens the body of a request. Its bytes are passed on as they arrive, and the stream fails at its
 * end unless the length, every signature and every declared checksum have matched.
 */
import { createHash } from 'node:crypto';
import { present } from '#base/assert.ts';
import type { Checksum, ChecksumAlgorithm } from '#base/wire/files/object-info.ts';
import { S3Error } from '#files/buckets/error.ts';
import { algorithmOf, base64Of, checksumPrefix, createHasher, declaredIn } from './checksums.ts';
import { decodeChunks } from './chunked-body.ts';
import type { S3Request } from './request.ts';
import { type BodySigning, unsignedPayload } from './unverified-signature.ts';

const chunkedForms: Readonly<Record<string, { readonly isSigned: boolean }>> = {
  'STREAMING-AWS4-HMAC-SHA256-PAYLOAD': { isSigned: true },
  'STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER': { isSigned: true },
  'STREAMING-UNSIGNED-PAYLOAD-TRAILER': { isSigned: false },
};
/** AWS's SDK for JavaScript presigns a put with the CRC-32 of no bytes, and AWS ignores that. */
const emptyCrc32 = 'AAAAAA==';

export interface Digests {
  /** The MD5 in hex. */
  readonly etag: string;
  readonly checksum: Checksum | null;
}

export interface DigestedBody {
  readonly content: AsyncIterable<Uint8Array>;
  /** Call it only after the content has ended. */
  describe(): Digests;
}

export interface Payload {
  /** null if the request does not state its length. */
  readonly bytes: number | null;
  /** Set if `bytes` is only a lower bound. It gives the length once the content has ended. */
  readonly bytesRead?: () => number;
  /** `algorithm` is computed even if the request declares no checksum. */
  open(how?: { algorithm?: ChecksumAlgorithm | undefined; isXml?: boolean }): DigestedBody;
}

/** Computes the MD5 and a checksum of bytes that pass through. */
export function digesting(
  source: AsyncIterable<Uint8Array>,
  algorithm: ChecksumAlgorithm | undefined,
  check: (digests: Digests) => void = () => undefined,
): DigestedBody {
  let digests: Digests | null = null;
  async function* content(): AsyncGenerator<Uint8Array> {
    const md5 = createHash('md5');
    const hasher = algorithm && createHasher(algorithm);
    for await (const piece of source) {
      md5.update(piece);
      hasher?.update(piece);
      yield piece;
    }
    const checksum = hasher ? { algorithm, value: await base64Of(hasher) } : null;
    const found = { etag: md5.digest('hex'), checksum };
    check(found);
    digests = found;
  }
  return { content: content(), describe: () => present(digests, 'the digests of a whole body') };
}

async function* withSha256(source: AsyncIterable<Uint8Array>, wanted: string) {
  const digest = createHash('sha256');
  for await (const piece of source) {
    digest.update(piece);
    yield piece;
  }
  if (digest.digest('hex') === wanted.toLowerCase()) return;
  throw new S3Error('XAmzContentSHA256Mismatch', 'the body does not match x-amz-content-sha256');
}

async function* withLength(source: AsyncIterable<Uint8Array>, wanted: number) {
  let bytes = 0;
  for await (const piece of source) {
    bytes += piece.length;
    if (bytes > wanted) break;
    yield piece;
  }
  if (bytes === wanted) return;
  throw new S3Error('IncompleteBody', `the body does not have the ${wanted} bytes that it states`);
}

function lengthOf({ headers }: S3Request, isChunked: boolean): number | null {
  const name = isChunked ? 'x-amz-decoded-content-length' : 'content-length';
  const text = headers.get(name) ?? (isChunked || headers.has('transfer-encoding') ? null : '0');
  if (text === null || /^\d{1,15}$/.test(text)) return text === null ? null : Number(text);
  throw new S3Error('InvalidArgument', `${name} takes a whole number`);
}

function md5In({ headers }: S3Request): string | null {
  const text = headers.get('content-md5');
  if (text === undefined) return null;
  if (/^[A-Za-z0-9+/]{22}==$/.test(text)) return Buffer.from(text, 'base64').toString('hex');
  throw new S3Error('InvalidDigest', 'Content-MD5 takes 16 bytes in base64');
}

/** The algorithm that a request declares, and its value unless a trailer has that. */
function checksumIn({ headers, query }: S3Request): Partial<Checksum> & { isTrailer?: true } {
  const declared = declaredIn(headers);
  const trailer = headers.get('x-amz-trailer')?.trim().toLowerCase();
  if (trailer !== undefined && declared !== null)
    throw new S3Error('InvalidRequest', 'a request takes only one checksum');
  if (trailer !== undefined)
    return { algorithm: algorithmOf(trailer.replace(checksumPrefix, '')), isTrailer: true };
  if (query.get(`${checksumPrefix}crc32`) === emptyCrc32) return {};
  const named = headers.get('x-amz-sdk-checksum-algorithm');
  return declared ?? (named === undefined ? {} : { algorithm: algorithmOf(named) });
}

export function payloadOf(
  request: S3Request,
  { payloadHash, seed, isSigned }: BodySigning,
  source: AsyncIterable<Uint8Array>,
  onRefusal: (thrown: unknown) => void,
): Payload {
  const chunked = Object.hasOwn(chunkedForms, payloadHash) ? chunkedForms[payloadHash] : undefined;
  const isHash = /^[0-9a-f]{64}$/i.test(payloadHash);
  if (chunked === undefined && !isHash && payloadHash !== unsignedPayload)
    throw new S3Error('InvalidArgument', `x-amz-content-sha256 ${payloadHash} is not served`);
  const bytes = lengthOf(request, chunked !== undefined);
  const trailers = new Map<string, string>();

  function decoded(): AsyncIterable<Uint8Array> {
    if (chunked === undefined) return isHash ? withSha256(source, payloadHash) : source;
    const content = decodeChunks(source, chunked.isSigned ? { seed, isSigned } : null, trailers);
    return bytes === null ? content : withLength(content, bytes);
  }

  /** The reader of the content may be another thread, whose errors lose their class. */
  async function* reportingErrors(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    try {
      yield* content;
    } catch (thrown) {
      onRefusal(thrown);
      throw thrown;
    }
  }

  const open: Payload['open'] = ({ algorithm: needed, isXml = false } = {}) => {
    const md5 = md5In(request);
    // The checksum of a completion is that of the object.
    const isOwn = !(isXml && request.query.has('uploadId'));
    const { algorithm = needed, value, isTrailer } = isOwn ? checksumIn(request) : {};
    if (needed !== undefined && algorithm !== needed)
      throw new S3Error(
        'InvalidRequest',
        `the upload has the checksum ${needed}, not ${algorithm}`,
      );
    const body = digesting(decoded(), algorithm, ({ etag, checksum }) => {
      if (md5 !== null && md5 !== etag)
        throw new S3Error('BadDigest', 'the body does not match Content-MD5');
      const name = `${checksumPrefix}${algorithm}`;
      const wanted = value ?? trailers.get(name);
      if (isTrailer && wanted === undefined)
        throw new S3Error('MalformedTrailerError', `the trailer ${name} is missing`);
      if (wanted !== undefined && wanted !== checksum?.value)
        throw new S3Error('BadDigest', `the body does not match ${name}`);
    });
    return { ...body, content: reportingErrors(body.content) };
  };

  return { bytes, open };
}
