/** Checks Signature Version 4, in the `Authorization` header, a presigned URL or a form. */
import { createHmac, createSecretKey, hash, type KeyObject, timingSafeEqual } from 'node:crypto';
import { getCanonicalQuery } from '@smithy/signature-v4';
import { LRUCache } from 'lru-cache';
import type { Ms } from '#base/brand.ts';
import { S3Error } from '#files/buckets/error.ts';
import { type S3Request, unescapedText } from './request.ts';
import {
  type SignatureCheck,
  type UnverifiedSignature,
  unsignedBody,
  unsignedPayload,
  wrongSignature,
} from './unverified-signature.ts';

const algorithm = 'AWS4-HMAC-SHA256';
const skewMsMax: Ms = 15 * 60_000;
const presignedSecondsMax = 7 * 86_400;
export const emptySha256 = hash('sha256', '', 'hex');

/** The signature parameters of a request, before they are verified. */
export interface Credential {
  readonly accessKeyId: string;
  /** `DATE/REGION/s3/aws4_request`. Any region will do. */
  readonly scope: string;
  /** As `20300131T120000Z`. */
  readonly time: string;
  readonly signedHeaders: readonly string[];
  readonly signature: string;
  readonly payloadHash: string;
  /** null unless the URL is presigned. */
  readonly expiresInMs: Ms | null;
}

type Fields = Record<'credential' | 'signedHeaders' | 'signature' | 'time', string | undefined>;

function parsed(fields: Fields, refusal: (why: string) => S3Error) {
  const { credential = '', signedHeaders, signature, time = '' } = fields;
  const [, accessKeyId, scope] =
    /^([^/]+)\/(\d{8}\/[^/]*\/s3\/aws4_request)$/.exec(credential) ?? [];
  if (accessKeyId === undefined || scope === undefined)
    throw refusal('the credential must be KEY/DATE/REGION/s3/aws4_request');
  if (signedHeaders === undefined || signature === undefined)
    throw refusal('the signed headers or the signature are missing');
  if (!time.startsWith(scope.slice(0, 8)) || Number.isNaN(wallMsOf(time)))
    throw refusal("X-Amz-Date must be a time such as 20300131T120000Z, on the credential's date");
  return { accessKeyId, scope, time, signature, signedHeaders: signedHeaders.split(';') };
}

/** The requests of one second have the same time. */
const times = new LRUCache<string, Ms>({
  max: 16,
  memoMethod: (time) => Date.parse(time.replace(/(....)(..)(.....)(..)/, '$1-$2-$3:$4:')),
});

const wallMsOf = (time: string): Ms =>
  /^\d{8}T\d{6}Z$/.test(time) ? times.memo(time) : Number.NaN;

function fromQuery({ query, headers }: S3Request): Credential {
  const refusal = (why: string) => new S3Error('AuthorizationQueryParametersError', why);
  const field = (name: string): string | undefined => query.get(`X-Amz-${name}`) ?? undefined;
  if (field('Algorithm') !== algorithm) throw refusal(`X-Amz-Algorithm must be ${algorithm}`);
  const seconds = /^\d+$/.test(field('Expires') ?? '') ? Number(field('Expires')) : Number.NaN;
  if (!(seconds <= presignedSecondsMax))
    throw refusal(`X-Amz-Expires takes up to ${presignedSecondsMax} seconds, which is a week`);
  const fields = {
    credential: field('Credential'),
    signedHeaders: field('SignedHeaders'),
    signature: field('Signature'),
    time: field('Date'),
  };
  const known = parsed(fields, refusal);
  const name = 'x-amz-content-sha256';
  const payloadHash = known.signedHeaders.includes(name)
    ? headers.get(name)
    : field('Content-Sha256');
  return { ...known, payloadHash: payloadHash ?? unsignedPayload, expiresInMs: seconds * 1000 };
}

function fromHeader({ headers }: S3Request, authorization: string): Credential {
  const dated = (): string | undefined =>
    new Date(headers.get('date') ?? '').toJSON()?.replace(/[-:]|\.\d+/g, '');
  const fields = {
    credential: /[ ,]Credential=([^ ,]+)/.exec(authorization)?.[1],
    signedHeaders: /[ ,]SignedHeaders=([^ ,]+)/.exec(authorization)?.[1],
    signature: /[ ,]Signature=([^ ,]+)/.exec(authorization)?.[1],
    time: headers.get('x-amz-date') ?? dated(),
  };
  const known = parsed(fields, (why) => new S3Error('AuthorizationHeaderMalformed', why));
  const hasBody = headers.has('transfer-encoding') || Number(headers.get('content-length')) > 0;
  const payloadHash = headers.get('x-amz-content-sha256') ?? (hasBody ? null : emptySha256);
  if (payloadHash !== null) return { ...known, payloadHash, expiresInMs: null };
  throw new S3Error('InvalidRequest', 'a body needs the header x-amz-content-sha256');
}

function credentialOf(request: S3Request): Credential {
  const { headers, query } = request;
  const authorization = headers.get('authorization');
  if (authorization?.startsWith(`${algorithm} `)) return fromHeader(request, authorization);
  if (query.has('X-Amz-Algorithm')) return fromQuery(request);
  throw new S3Error(
    'InvalidRequest',
    'The authorization mechanism you have provided is not supported. ' +
      "Please use AWS4-HMAC-SHA256. In boto3, that is Config(signature_version='s3v4')",
  );
}

function checkTime({ time, expiresInMs }: Credential, wallMs: Ms): void {
  const ageMs = wallMs - wallMsOf(time);
  if (expiresInMs !== null && ageMs > expiresInMs)
    throw new S3Error('AccessDenied', 'Request has expired');
  if (ageMs >= -skewMsMax && (expiresInMs !== null || ageMs <= skewMsMax)) return;
  const now = new Date(wallMs).toISOString();
  const text = `the request is dated ${time}, more than 15 minutes from this node's time, ${now}`;
  throw new S3Error('RequestTimeTooSkewed', text);
}

/** An HMAC with a key object takes a sixth of the time of one with bytes. */
const signingKeys = new LRUCache<string, KeyObject>({ max: 1000 });

const hmac = (key: KeyObject | Buffer, text: string): Buffer =>
  createHmac('sha256', key).update(text).digest();

const isHmac = (signature: string, key: KeyObject, text: string): boolean =>
  /^[0-9a-f]{64}$/.test(signature) &&
  timingSafeEqual(Buffer.from(signature, 'hex'), hmac(key, text));

const signingKeyOf = (secret: string, scope: string): KeyObject =>
  createSecretKey(scope.split('/').reduce<Buffer>(hmac, Buffer.from(`AWS4${secret}`)));

export function signatureCheckOf({ scope, time }: Credential, secret: string): SignatureCheck {
  const id = `${secret} ${scope}`;
  const key = signingKeys.get(id) ?? signingKeyOf(secret, scope);
  signingKeys.set(id, key);
  return (signature, kind, lines) =>
    isHmac(signature, key, [algorithm + kind, time, scope, ...lines].join('\n'));
}

export const escapedPath = (path: string): string =>
  encodeURIComponent(path)
    .replace(/[!'()*]/g, (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`)
    .replaceAll('%2F', '/');

/** Whoever has a presigned URL must not be able to add a header that changes its meaning. */
function checkCoverage(sent: NodeJS.Dict<string[]>, signed: readonly string[]): void {
  const needed = Object.keys(sent).filter((name) => /^x-amz-(?!content-sha256$)/.test(name));
  const unsigned = ['host', ...needed].filter((name) => !signed.includes(name));
  if (unsigned.length === 0) return;
  throw new S3Error('AccessDenied', `these headers are not signed: ${unsigned.join(', ')}`);
}

function canonicalQueryOf(query: URLSearchParams): string {
  if (query.size === 0) return '';
  const fields = Object.fromEntries([...query.keys()].map((name) => [name, query.getAll(name)]));
  return getCanonicalQuery({ query: fields } as never);
}

/** `sent` are the headers without the fields of the query. Throws unless the signature matches. */
function checkSignature(
  { method, path, query }: S3Request,
  sent: NodeJS.Dict<string[]>,
  { signedHeaders, signature, payloadHash }: Credential,
  isSigned: SignatureCheck,
): void {
  checkCoverage(sent, signedHeaders);
  const headers = signedHeaders.map((name) => {
    const values = Object.hasOwn(sent, name) ? (sent[name] ?? []) : [];
    return `${name}:${values.join(',').replace(/[ \t]+/g, ' ')}\n`;
  });
  const rest = [canonicalQueryOf(query), headers.join(''), signedHeaders.join(';'), payloadHash];
  function fits(signedPath: string): boolean {
    const canonical = Buffer.from([method, signedPath, ...rest].join('\n'), 'latin1');
    return isSigned(signature, '', [hash('sha256', canonical, 'hex')]);
  }
  // A proxy or a browser may have changed which characters are escaped.
  if (fits(path) || fits(escapedPath(unescapedText(path)))) return;
  throw wrongSignature('a proxy keeps the Host header');
}

export function parseRequestV4(
  request: S3Request,
  sent: NodeJS.Dict<string[]>,
  wallMs: Ms,
): UnverifiedSignature {
  const credential = credentialOf(request);
  const { accessKeyId, payloadHash, signature: seed } = credential;
  checkTime(credential, wallMs);
  return {
    accessKeyId,
    verify(secret) {
      const isSigned = signatureCheckOf(credential, secret);
      checkSignature(request, sent, credential, isSigned);
      return { payloadHash, seed, isSigned };
    },
  };
}

/** A form signs only its policy, which has the expiry. */
export function parseFormV4(
  fields: ReadonlyMap<string, string>,
  policy: string,
): UnverifiedSignature {
  const refusal = (why: string) => new S3Error('InvalidArgument', why);
  if (fields.get('x-amz-algorithm') !== algorithm)
    throw refusal(`x-amz-algorithm must be ${algorithm}`);
  const given = {
    credential: fields.get('x-amz-credential'),
    signedHeaders: '',
    signature: fields.get('x-amz-signature'),
    time: fields.get('x-amz-date'),
  };
  const { accessKeyId, scope, signature } = parsed(given, refusal);
  return {
    accessKeyId,
    verify(secret) {
      if (isHmac(signature, signingKeyOf(secret, scope), policy)) return unsignedBody;
      throw wrongSignature('the policy is unchanged');
    },
  };
}
