/** Checks Signature Version 2, which boto3 and s3cmd still use for presigned URLs and forms. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { S3Error } from '#files/buckets/error.ts';
import { selectorsOf } from './operations.ts';
import { asHeaderValue, type S3Request, unescapedText } from './request.ts';
import { escapedPath } from './signature.ts';
import {
  type UnverifiedSignature,
  unsignedBody,
  unsignedPayload,
  wrongSignature,
} from './unverified-signature.ts';

/** Besides the fields that choose the operation, this version signs only these of a query. */
const signedFields = /^(partNumber|versionId|response-(cache-control|content-.*|expires))$/;

/** `text` has one character for each byte. */
function isHmac(signature: string, secret: string, text: string): boolean {
  const wanted = Buffer.from(createHmac('sha1', secret).update(text, 'latin1').digest('base64'));
  const given = Buffer.from(signature);
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}

function signedQueryOf(request: S3Request): string {
  const selectors = selectorsOf(request);
  const sorted = new URLSearchParams(request.query);
  sorted.sort();
  const pairs = [...sorted]
    .filter(([name]) => selectors.includes(name) || signedFields.test(name))
    .map(([name, value]) => (value === '' && selectors.includes(name) ? name : `${name}=${value}`));
  return pairs.length === 0 ? '' : asHeaderValue(`?${pairs.join('&')}`);
}

function headerLinesOf({ headers }: S3Request, expires: string): string[] {
  const names = [...headers.keys()].filter((name) => name.startsWith('x-amz-')).sort();
  const own = names.map((name) => `${name}:${headers.get(name)?.replace(/^ +| +$/g, '')}`);
  const lines = [
    headers.get('content-md5') ?? '',
    headers.get('content-type') ?? '',
    expires,
    ...own,
  ];
  // A field of the query could otherwise hide a signed header in its name or value.
  if (names.some((name) => name.includes(':')) || lines.some((line) => line.includes('\n')))
    throw new S3Error('InvalidArgument', 'the query has a character that no header may have');
  return lines;
}

/** A proxy may change the escapes, and signers differ on the slash after a bucket. */
function pathsOf({ path, bucket, key, hasBucketInHost }: S3Request): string[] {
  const whole = hasBucketInHost ? `/${bucket}${path}` : path;
  return [whole, key === '' ? escapedPath(`/${bucket}/`) : escapedPath(unescapedText(whole))];
}

export function parseUrlV2(request: S3Request, wallMs: Ms): UnverifiedSignature {
  const { method, query, headers } = request;
  const expires = query.get('Expires') ?? '';
  // An unescaped plus sign has become a space.
  const signature = query.get('Signature')?.replaceAll(' ', '+');
  if (signature === undefined || !/^\d{1,12}$/.test(expires))
    throw new S3Error('AccessDenied', 'AWSAccessKeyId needs Signature, and Expires in seconds');
  if (wallMs > Number(expires) * 1000) throw new S3Error('AccessDenied', 'Request has expired');
  const head = [method, ...headerLinesOf(request, expires)].join('\n');
  const texts = pathsOf(request).map((path) => `${head}\n${path}${signedQueryOf(request)}`);
  return {
    accessKeyId: query.get('AWSAccessKeyId') ?? '',
    verify(secret) {
      if (!texts.some((text) => isHmac(signature, secret, text)))
        throw wrongSignature('the request has a Content-Type only if the URL was signed with it');
      return {
        ...unsignedBody,
        payloadHash: headers.get('x-amz-content-sha256') ?? unsignedPayload,
      };
    },
  };
}

export const parseFormV2 = (
  fields: ReadonlyMap<string, string>,
  policy: string,
): UnverifiedSignature => ({
  accessKeyId: fields.get('awsaccesskeyid') ?? '',
  verify(secret) {
    if (isHmac(fields.get('signature') ?? '', secret, asHeaderValue(policy))) return unsignedBody;
    throw wrongSignature('the policy is unchanged');
  },
});
