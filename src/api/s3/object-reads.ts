/** GetObject and HeadObject, and the source of a copy. */

import { type StoredHeaders, tagsHeader } from '#base/wire/files/object-info.ts';
import type { FoundObject } from '#content/api.ts';
import { cidText, parseCid } from '#content/ipld/cid-text.ts';
import type { StoredObject } from '#content/ipld/objects/stored-object.ts';
import type { ObjectName } from '#files/buckets/access.ts';
import { S3Error } from '#files/buckets/error.ts';
import { noKey, preconditionFailed } from '#files/buckets/rules.ts';
import { dataSandbox, dataTypeOf, needsSandbox } from '../http/gateway/data-headers.ts';
import { contentRangeOf } from '../http/server/ranges.ts';
import { type Call, dateOf, type Handler, quoted } from './call.ts';
import { checksumHeaders } from './checksums.ts';
import { isUnchanged, partCountOf, spanIn } from './conditions.ts';
import { cidHeader, cidMetaHeader, sentHeadersOf, storedHeadersOf } from './object-headers.ts';
import { unescapedText } from './request.ts';

/** A bucket has no versioning, so the only version of an object is `null`. */
export function checkVersionId(versionId: string | null | undefined): void {
  if (!versionId || versionId === 'null') return;
  throw new S3Error('NoSuchVersion', "objects have no versions; see 'bellwether name history'");
}

export async function existingObject(
  call: Call,
  name: ObjectName,
  wantsBytes = false,
): Promise<FoundObject> {
  const found = await call.buckets.findObject(call.caller, name, wantsBytes);
  if (found === null) throw noKey(name.key);
  return found;
}

export function storedHeadersIn({ info, type, key }: StoredObject): StoredHeaders {
  if (type === 'folder') return { 'content-type': 'application/x-directory', ...info?.headers };
  return { ...info?.headers, 'content-type': dataTypeOf(info, key) };
}

/** A stored page must not run as a page of this host. */
const securityHeadersOf = (type: string | undefined): Record<string, string> => ({
  'x-content-type-options': 'nosniff',
  ...(needsSandbox(type) && { 'content-security-policy': dataSandbox }),
});

const asVersion1 = (cid: string): string =>
  cid.startsWith('Qm') ? cidText(parseCid(cid, 'cid')) : cid;

export const getObject: Handler = async (call) => {
  const { bucket, key, method, query } = call;
  checkVersionId(query.get('versionId'));
  const { object, bytes } = await existingObject(call, { bucket, key }, method === 'GET');
  const own = sentHeadersOf(storedHeadersIn(object), call);
  const validators = {
    etag: quoted(object.etag),
    'last-modified': dateOf(object).toUTCString(),
  };
  if (isUnchanged(call, object)) {
    const kept = Object.entries(own).filter(([name]) => /^(cache-control|expires)$/.test(name));
    return { status: 304, headers: { ...validators, ...Object.fromEntries(kept) } };
  }
  const span = spanIn(call, object);
  const { offset, length } = span ?? { offset: 0, length: object.bytes };
  const isPart = span !== null && length > 0;
  const wantsChecksum = call.headers.get('x-amz-checksum-mode') === 'ENABLED' && span === null;
  const hasParts = query.has('partNumber') && object.info?.parts !== undefined;
  const tags = object.info?.headers[tagsHeader];
  const cid = asVersion1(object.content);
  const headers = {
    ...own,
    ...validators,
    ...securityHeadersOf(own['content-type']),
    ...(wantsChecksum && checksumHeaders(object.info?.checksum)),
    ...(hasParts && { 'x-amz-mp-parts-count': `${partCountOf(object)}` }),
    ...(isPart && { 'content-range': contentRangeOf(span, object.bytes) }),
    ...(tags && { 'x-amz-tagging-count': `${new URLSearchParams(tags).size}` }),
    [cidHeader]: cid,
    [cidMetaHeader]: own[cidMetaHeader] ?? cid,
    'accept-ranges': 'bytes',
    'content-length': `${length}`,
  };
  const status = isPart ? 206 : 200;
  if (method === 'HEAD') return { status, headers };
  if (length === 0) return { status, headers, body: new Uint8Array() };
  const body = bytes?.subarray(offset, offset + length);
  return { status, headers, body: body ?? call.read(object.content, { offset, length }) };
};

export interface CopySource {
  readonly bucket: string;
  readonly object: StoredObject;
}

export async function copySourceOf(call: Call): Promise<CopySource> {
  const header = call.headers.get('x-amz-copy-source') ?? '';
  const [, path = '', versionId] = /^(.*?)(?:\?versionId=([^?]*))?$/s.exec(header) ?? [];
  const [, bucket, key] = /^\/?([^/]+)\/(.+)$/s.exec(unescapedText(path)) ?? [];
  if (bucket === undefined || key === undefined)
    throw new S3Error('InvalidArgument', 'x-amz-copy-source takes BUCKET/KEY');
  checkVersionId(versionId);
  if (bucket !== call.bucket && (await call.buckets.get(call.caller, call.bucket)).settings.public)
    throw new S3Error(
      'AccessDenied',
      `the bucket ${call.bucket} is public, so the copy would be too; use 'bellwether cp --yes'`,
    );
  const { object } = await existingObject(call, { bucket, key });
  if (isUnchanged(call, object, 'x-amz-copy-source-'))
    throw preconditionFailed(`${key} has not changed`);
  return { bucket, object };
}

/**
 * The headers to store. A client that keeps an object's metadata sends its CID back, also with new
 * bytes. That is no value of the user's. `from` is that object, by default the one to be replaced.
 */
export async function givenHeadersOf(call: Call, from?: StoredObject): Promise<StoredHeaders> {
  const { buckets, caller, bucket, key } = call;
  const headers = storedHeadersOf(call);
  if (!headers[cidMetaHeader]?.startsWith('b')) return headers;
  const { [cidMetaHeader]: given, ...others } = headers;
  const old = from ?? (await buckets.findObject(caller, { bucket, key }))?.object;
  return old && given === asVersion1(old.content) ? others : headers;
}
