/**
 * Finds the operation of a request, by its method, its target and the subresource in its query. An
 * unknown subresource is refused. Otherwise `PUT ?retention` would overwrite the object.
 */
import { S3Error } from '#files/buckets/error.ts';
import { getAcl, putAcl, withAcl, withAclOfNewBucket } from './acl.ts';
import { createBucket, deleteBucket, headBucket, listBuckets } from './buckets.ts';
import type { Handler } from './call.ts';
import { deleteCors, getCors, putCors } from './cors.ts';
import { fixedSettings } from './fixed-settings.ts';
import { listObjects, listUploads, listVersions } from './listings.ts';
import {
  abortUpload,
  completeUpload,
  copyPart,
  createUpload,
  listParts,
  uploadPart,
} from './multipart.ts';
import { getObject } from './object-reads.ts';
import { copyObject, deleteObject, deleteObjects, putObject } from './object-writes.ts';
import { deletePolicy, getPolicy, getPolicyStatus, putPolicy } from './policy.ts';
import { isObjectHeader, type S3Request } from './request.ts';
import { deleteObjectTagging, getObjectTagging, putObjectTagging } from './tagging.ts';

const orCopy =
  (put: Handler, copy: Handler): Handler =>
  (call) =>
    call.headers.has('x-amz-copy-source') ? copy(call) : put(call);

/** A write is found by all fields of its query, in alphabetical order. */
const handlers = new Map<string, Handler>([
  ['GET /', listBuckets],
  ['HEAD bucket', headBucket],
  ['PUT bucket', withAclOfNewBucket(createBucket)],
  ['DELETE bucket', deleteBucket],
  ['GET bucket', listObjects],
  ['GET bucket?versions', listVersions],
  ['GET bucket?uploads', listUploads],
  ...Object.entries(fixedSettings).map(([name, get]) => [`GET bucket?${name}`, get] as const),
  ['GET bucket?policy', getPolicy],
  ['PUT bucket?policy', putPolicy],
  ['DELETE bucket?policy', deletePolicy],
  ['GET bucket?policyStatus', getPolicyStatus],
  ['GET bucket?acl', getAcl],
  ['PUT bucket?acl', putAcl],
  ['GET object?acl', getAcl],
  ['PUT object?acl', putAcl],
  ['GET bucket?cors', getCors],
  ['PUT bucket?cors', putCors],
  ['DELETE bucket?cors', deleteCors],
  ['POST bucket?delete', deleteObjects],
  ['GET object', getObject],
  ['HEAD object', getObject],
  ['GET object?tagging', getObjectTagging],
  ['PUT object?tagging', putObjectTagging],
  ['PUT object?tagging&versionId', putObjectTagging],
  ['DELETE object?tagging', deleteObjectTagging],
  ['DELETE object?tagging&versionId', deleteObjectTagging],
  ['PUT object', withAcl(orCopy(putObject, copyObject))],
  ['DELETE object', deleteObject],
  ['DELETE object?versionId', deleteObject],
  ['POST object?uploads', withAcl(createUpload)],
  ['PUT object?partNumber&uploadId', orCopy(uploadPart, copyPart)],
  ['GET object?uploadId', listParts],
  ['POST object?uploadId', completeUpload],
  ['DELETE object?uploadId', abortUpload],
]);

/** Clients send these with an empty value too. */
const plainFields =
  /^(prefix|delimiter|.*marker|.*-token|start-after|encoding-type|versionId|response-.*)$/;
/** Presigned URLs have these. */
const signerFields = /^(x-id|AWSAccessKeyId|Signature|content-length)$/i;

const targetOf = ({ bucket, key }: S3Request): string =>
  key !== '' ? 'object' : bucket !== '' ? 'bucket' : '/';

export const isRead = ({ method }: Pick<S3Request, 'method'>): boolean =>
  method === 'GET' || method === 'HEAD';

/** The fields of the query that choose the operation. A read ignores unknown ones with a value. */
export function selectorsOf(request: S3Request): string[] {
  const selects = ([name, value]: [string, string]): boolean => {
    if (isObjectHeader(name) || signerFields.test(name)) return false;
    if (!isRead(request) || handlers.has(`GET ${targetOf(request)}?${name}`)) return true;
    return value === '' && !plainFields.test(name);
  };
  return [...request.query]
    .filter(selects)
    .map(([name]) => name)
    .sort();
}

export const isForm = (request: S3Request): boolean =>
  request.method === 'POST' && targetOf(request) === 'bucket' && selectorsOf(request).length === 0;

export function handlerOf(request: S3Request): Handler {
  const { method } = request;
  const target = targetOf(request);
  const selectors = selectorsOf(request).join('&');
  const handler = handlers.get(`${method} ${target}${selectors && `?${selectors}`}`);
  if (handler !== undefined) return handler;
  if (selectors !== '')
    throw new S3Error(
      'NotImplemented',
      `this server has no ${method} with ?${selectors.slice(0, 80)}`,
    );
  throw new S3Error('MethodNotAllowed', `${method} is not allowed here`);
}
