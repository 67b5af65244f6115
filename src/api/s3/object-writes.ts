/** PutObject, CopyObject, DeleteObject and DeleteObjects. */

import { childrenNamed, type XmlElement } from '#base/wire/encoding/xml.ts';
import type { Checksum } from '#base/wire/files/object-info.ts';
import { folderEtag } from '#content/ipld/objects/info-field.ts';
import type { StoredObject } from '#content/ipld/objects/stored-object.ts';
import { S3Error } from '#files/buckets/error.ts';
import { checkBodyBytes, folderWithBytes } from '#files/buckets/rules.ts';
import { type Call, dateOf, type Handler, noContent, quoted, xmlAnswer } from './call.ts';
import { algorithmOf, checksumHeaders, checksumXml } from './checksums.ts';
import { isFailedCondition, writeConditionsOf } from './conditions.ts';
import { checkVersionId, copySourceOf, givenHeadersOf, storedHeadersIn } from './object-reads.ts';
import { digesting, type Payload } from './payload.ts';
import { tagsIn, tagsOf, withTags } from './tagging.ts';
import { malformedXml, readXml, textOf } from './xml-reader.ts';

const deletedMax = 1000;
const deleteXmlBytesMax = 4 * 1024 * 1024;

export function lengthOfBody({ bytes }: Payload): number {
  if (bytes === null) throw new S3Error('MissingContentLength', 'the body must state its length');
  checkBodyBytes(bytes);
  return bytes;
}

function checkFolderBytes(bytes: number): void {
  if (bytes === 0) return;
  throw folderWithBytes();
}

export const putObject: Handler = async (call) => {
  const { buckets, caller, bucket, key, payload, signal } = call;
  const bytes = lengthOfBody(payload);
  const headers = withTags(await givenHeadersOf(call), tagsIn(call));
  const conditions = writeConditionsOf(call);
  const body = payload.open();
  if (key.endsWith('/')) {
    checkFolderBytes(bytes);
    await Array.fromAsync(body.content);
    await buckets.putFolder(caller, { bucket, key, headers, conditions });
    return { headers: { etag: quoted(folderEtag) } };
  }
  function describe() {
    const { etag, checksum } = body.describe();
    return { etag, headers, checksum: checksum ?? undefined };
  }
  const content = { file: body.content };
  const size = { bytes, bytesRead: payload.bytesRead };
  await buckets.putObject(caller, { bucket, key, content, ...size, describe, conditions, signal });
  const { etag, checksum } = body.describe();
  return { headers: { etag: quoted(etag), ...checksumHeaders(checksum) } };
};

async function* bytesOfObject(call: Call, { content, bytes }: StoredObject) {
  if (bytes > 0) yield* call.read(content, { offset: 0, length: bytes });
}

/** The source's checksum, unless the copy asks for another one. Only that reads the bytes. */
async function checksumOfCopy(call: Call, source: StoredObject): Promise<Checksum | undefined> {
  const asked = call.headers.get('x-amz-checksum-algorithm');
  const own = source.info?.checksum;
  if (asked === undefined || algorithmOf(asked) === own?.algorithm) return own;
  const body = digesting(bytesOfObject(call, source), algorithmOf(asked));
  for await (const _ of body.content) call.signal.throwIfAborted();
  return body.describe().checksum ?? undefined;
}

function replaces({ headers }: Call, what: 'metadata' | 'tagging'): boolean {
  const name = `x-amz-${what}-directive`;
  const directive = headers.get(name) ?? 'COPY';
  if (directive === 'COPY' || directive === 'REPLACE') return directive === 'REPLACE';
  throw new S3Error('InvalidArgument', `${name} takes COPY or REPLACE`);
}

function checkChangesItself(call: Call): void {
  if (replaces(call, 'metadata') || replaces(call, 'tagging')) return;
  if (call.headers.has('x-amz-checksum-algorithm') || call.headers.has('x-amz-storage-class'))
    return;
  throw new S3Error('InvalidRequest', 'a copy of an object onto itself must replace its metadata');
}

/** The copy links the source's blocks. */
export const copyObject: Handler = async (call) => {
  const { buckets, caller, bucket, key, signal } = call;
  const tags = replaces(call, 'tagging') ? tagsIn(call) : null;
  const asked = writeConditionsOf(call);
  const { bucket: from, object: source } = await copySourceOf(call);
  const metadata = replaces(call, 'metadata') ? await givenHeadersOf(call, source) : null;
  const { bytes, type } = source;
  const isFolder = key.endsWith('/');
  const isInPlace = from === bucket && source.key === key;
  if (isFolder) checkFolderBytes(bytes);
  else if (isInPlace) checkChangesItself(call);
  const etag = isFolder ? folderEtag : source.etag;
  const headers = withTags(metadata ?? storedHeadersIn(source), tags ?? tagsOf(source));
  const checksum = isFolder ? undefined : await checksumOfCopy(call, source);
  const describe = () => ({ etag, headers, checksum, parts: source.info?.parts });
  const content =
    type === 'object' || type === 'file'
      ? { source: source.content, isOwn: from === bucket }
      : { file: bytesOfObject(call, source) };
  // A change of metadata must not bring back bytes or tags that were replaced meanwhile.
  const conditions = isInPlace ? { ...asked, unchanged: source } : asked;
  const writing = isFolder
    ? buckets.putFolder(caller, { bucket, key, headers, conditions })
    : buckets.putObject(caller, { bucket, key, content, bytes, describe, conditions, signal });
  const modifiedAtMs = await writing.catch((thrown: unknown) => {
    if (asked.ifMatch !== undefined || asked.mustBeNew || !isFailedCondition(thrown)) throw thrown;
    throw new S3Error('SlowDown', `${key} has changed during the copy; try again`);
  });
  return xmlAnswer('CopyObjectResult', {
    LastModified: dateOf({ modifiedAtMs, etag }).toISOString(),
    ETag: quoted(etag),
    ...checksumXml(checksum),
  });
};

export const deleteObject: Handler = async (call) => {
  const { buckets, caller, bucket, key, query } = call;
  checkVersionId(query.get('versionId'));
  await buckets.deleteObject(caller, { bucket, key }, writeConditionsOf(call));
  return noContent;
};

function deletionOf(element: XmlElement) {
  const key = textOf(element, 'Key');
  if (key === undefined) throw malformedXml('an Object needs a Key');
  const item = { Key: key, VersionId: textOf(element, 'VersionId') };
  try {
    checkVersionId(item.VersionId);
    if (element.children.every(({ name }) => name in item)) return { item, refusal: null };
    throw new S3Error(
      'NotImplemented',
      'a batch takes no conditions; use DeleteObject with If-Match',
    );
  } catch (thrown) {
    if (!(thrown instanceof S3Error)) throw thrown;
    return { item, refusal: { ...item, Code: thrown.s3Code, Message: thrown.message } };
  }
}

export const deleteObjects: Handler = async ({ buckets, caller, bucket, payload, subjects }) => {
  const root = await readXml(payload, 'Delete', deleteXmlBytesMax);
  const asked = root === null ? [] : childrenNamed(root, 'Object').map(deletionOf);
  if (root === null || asked.length === 0 || asked.length > deletedMax)
    throw malformedXml(`Delete takes 1 to ${deletedMax} objects`);
  const deleted = asked.flatMap(({ item, refusal }) => (refusal === null ? item : []));
  subjects.push(...deleted.map(({ Key }) => Key));
  await buckets.deleteObjects(caller, bucket, subjects);
  return xmlAnswer('DeleteResult', {
    Deleted: textOf(root, 'Quiet')?.trim().toLowerCase() === 'true' ? [] : deleted,
    Error: asked.flatMap(({ refusal }) => refusal ?? []),
  });
};
