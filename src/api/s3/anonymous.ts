/** Finds the operation of a request without a signature. `bucketOf` checks it with the policy. */
import type { PublicAction } from '#cluster/catalog/names/names.ts';
import { notSigned } from '#files/buckets/access.ts';
import { S3Error } from '#files/buckets/error.ts';
import type { Handler } from './call.ts';
import { getObject } from './object-reads.ts';
import { handlerOf, isRead, selectorsOf } from './operations.ts';
import type { S3Request } from './request.ts';

/** Other query parameters are ignored, since web pages add them for cache busting. */
const objectSubresources =
  /^(acl|attributes|legal-hold|retention|tagging|torrent|uploadId|versionId)$/;

const getPublicObject: Handler = async (call) => {
  const answer = await getObject(call);
  const { 'x-amz-tagging-count': _tags, ...headers } = answer.headers ?? {};
  return { ...answer, headers };
};

export function publicOperationOf(request: S3Request): { action: PublicAction; handler: Handler } {
  if (!isRead(request) || request.bucket === '') throw notSigned();
  if (request.key === '') {
    const selectors = selectorsOf(request).join('&');
    if (selectors !== '' && selectors !== 'location') throw notSigned();
    return { action: selectors ? 'GetBucketLocation' : 'ListBucket', handler: handlerOf(request) };
  }
  const names = [...request.query.keys()];
  if (names.some((name) => objectSubresources.test(name))) throw notSigned();
  if (names.some((name) => name.startsWith('response-')))
    throw new S3Error('InvalidRequest', 'only a signed request may set the headers of its answer');
  return { action: 'GetObject', handler: getPublicObject };
}
