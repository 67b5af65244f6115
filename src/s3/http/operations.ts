/**
 * Finds the operation of a request, by its method, its target and the subresource in its query. An
 * unknown subresource is refused. Otherwise `PUT ?retention` would overwrite the object.
 */
import { S3Error } from '../error.ts';
import { createBucket, deleteBucket, emptySetting, headBucket, listBuckets } from './buckets.ts';
import type { Handler } from './call.ts';
import { deleteCors, getCors, putCors } from './cors.ts';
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
import type { S3Request } from './request.ts';
import { deleteObjectTagging, getObjectTagging, putObjectTagging } from './tagging.ts';

const orCopy =
  (put: Handler, copy: Handler): Handler =>
  (call) =>
    call.headers.has('x-amz-copy-source') ? copy(call) : put(call);

/** A write is found by all fields of its query, in alphabetical order. */
const handlers = new Map<string, Handler>([
  ['GET /', listBuckets],
  ['HEAD bucket', headBucket],
  ['PUT bucket', createBucket],
  ['DELETE bucket', deleteBucket],
  ['GET bucket', listObjects],
  ['GET bucket?versions', listVersions],
  ['GET bucket?uploads', listUploads],
  ['GET bucket?location', emptySetting('LocationConstraint')],
  ['GET bucket?versioning', emptySetting('VersioningConfiguration')],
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
  ['PUT object', orCopy(putObject, copyObject)],
  ['DELETE object', deleteObject],
  ['DELETE object?versionId', deleteObject],
  ['POST object?uploads', createUpload],
  ['PUT object?partNumber&uploadId', orCopy(uploadPart, copyPart)],
  ['GET object?uploadId', listParts],
  ['POST object?uploadId', completeUpload],
  ['DELETE object?uploadId', abortUpload],
]);

/** Clients send these with an empty value too. */
const plainFields =
  /^(prefix|delimiter|.*marker|.*-token|start-after|encoding-type|versionId|response-.*)$/;
const subresources = new Set(
  [...handlers.keys()].flatMap((id) => /^GET \w+\?(\w+)$/.exec(id)?.[1] ?? []),
);

export const isRead = ({ method }: Pick<S3Request, 'method'>): boolean =>
  method === 'GET' || method === 'HEAD';

/** The fields of the query that choose the operation. A read ignores unknown ones with a value. */
export function selectorsOf(request: S3Request): string[] {
  const selects = ([name, value]: [string, string]): boolean => {
    if (/^x-(amz-|id$)/i.test(name)) return false;
    return !isRead(request) || subresources.has(name) || (value === '' && !plainFields.test(name));
  };
  return [...request.query]
    .filter(selects)
    .map(([name]) => name)
    .sort();
}

export function handlerOf(request: S3Request): Handler {
  const { method, bucket, key } = request;
  const target = key !== '' ? 'object' : bucket !== '' ? 'bucket' : '/';
  const selectors = selectorsOf(request).join('&');
  const handler = handlers.get(`${method} ${target}${selectors && `?${selectors}`}`);
  if (handler !== undefined) return handler;
  if (selectors !== '')
    throw new S3Error(
      'NotImplemented',
      `this server has no ${method} with ?${selectors.slice(0, 80)}`,
    );
  if (method === 'POST' && target === 'bucket')
    throw new S3Error('NotImplemented', 'this server takes no forms; use a presigned PUT');
  throw new S3Error('MethodNotAllowed', `${method} is not allowed here`);
}
