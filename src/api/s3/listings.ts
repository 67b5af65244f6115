/** The listings of a bucket: its objects in both versions, their versions, and its open uploads. */
import { orderKeyOf } from '#content/ipld/objects/key-order.ts';
import type { ListedObject } from '#content/ipld/objects/stored-object.ts';
import { S3Error } from '#files/buckets/error.ts';
import type { OpenUpload } from '#files/buckets/uploads.ts';
import { type Call, dateOf, type Handler, owner, xmlAnswer } from './call.ts';
import { numberIn } from './request.ts';
import { escapedPath } from './signature.ts';
import { contentOf, escapeXml, Markup, type XmlFields } from './xml-writer.ts';

const listedMax = 1000;

function listParametersOf(call: Call, limitField: string) {
  const { query } = call;
  const encoding = query.get('encoding-type') || null;
  if (encoding !== null && encoding !== 'url')
    throw new S3Error('InvalidArgument', 'encoding-type takes url');
  const shown = (text: string): string => (encoding === null ? text : escapedPath(text));
  const prefix = query.get('prefix') ?? '';
  const delimiter = query.get('delimiter') ?? '';
  const asked = numberIn(call, limitField) ?? listedMax;
  const head = {
    Prefix: shown(prefix),
    Delimiter: delimiter === '' ? null : shown(delimiter),
    EncodingType: encoding,
  };
  return { prefix, delimiter, asked, limit: Math.min(listedMax, asked), shown, head };
}

/** A template takes half the time of `XmlFields`, and a page holds up the heartbeats meanwhile. */
function itemsOf(
  objects: readonly ListedObject[],
  shown: (key: string) => string,
  more: XmlFields,
): Markup[] {
  const end = `</Size><StorageClass>STANDARD</StorageClass>${contentOf(more)}`;
  return objects.map((object) => {
    const key = `<Key>${escapeXml(shown(object.key))}</Key>`;
    const time = `<LastModified>${dateOf(object).toISOString()}</LastModified>`;
    const etag = `<ETag>&quot;${escapeXml(object.etag)}&quot;</ETag>`;
    return new Markup(`${key}${time}${etag}<Size>${object.bytes}${end}`);
  });
}

async function pageOf(call: Call, after: string) {
  const { prefix, delimiter, asked, limit, shown, head } = listParametersOf(call, 'max-keys');
  const query = { prefix, delimiter, after, limit };
  const { objects, prefixes, next } = await call.buckets.listObjects(
    call.caller,
    call.bucket,
    query,
  );
  return {
    shown,
    next,
    count: objects.length + prefixes.length,
    items: (more: XmlFields) => itemsOf(objects, shown, more),
    head: { Name: call.bucket, ...head, MaxKeys: asked, IsTruncated: next !== null },
    prefixes: prefixes.map((one) => ({ Prefix: shown(one) })),
  };
}

const listObjectsV1: Handler = async (call) => {
  const marker = call.query.get('marker') ?? '';
  const { head, next, shown, items, prefixes } = await pageOf(call, marker);
  return xmlAnswer('ListBucketResult', {
    ...head,
    Marker: shown(marker),
    NextMarker: next && shown(next),
    Contents: items({ Owner: owner }),
    CommonPrefixes: prefixes,
  });
};

const tokenOf = (key: string): string => `k${Buffer.from(key).toString('base64url')}`;

function keyInToken(token: string): string {
  const key = Buffer.from(token.slice(1), 'base64url').toString();
  if (tokenOf(key) === token) return key;
  throw new S3Error('InvalidArgument', 'the continuation token is not from a listing');
}

const listObjectsV2: Handler = async (call) => {
  const token = call.query.get('continuation-token');
  const startAfter = call.query.get('start-after');
  const page = await pageOf(call, token ? keyInToken(token) : (startAfter ?? ''));
  return xmlAnswer('ListBucketResult', {
    ...page.head,
    KeyCount: page.count,
    StartAfter: startAfter && page.shown(startAfter),
    ContinuationToken: token,
    NextContinuationToken: page.next && tokenOf(page.next),
    Contents: page.items(call.query.get('fetch-owner') === 'true' ? { Owner: owner } : {}),
    CommonPrefixes: page.prefixes,
  });
};

export const listObjects: Handler = (call) =>
  call.query.get('list-type') === '2' ? listObjectsV2(call) : listObjectsV1(call);

export const listVersions: Handler = async (call) => {
  const marker = call.query.get('key-marker') ?? '';
  const { head, next, shown, items, prefixes } = await pageOf(call, marker);
  return xmlAnswer('ListVersionsResult', {
    ...head,
    KeyMarker: shown(marker),
    VersionIdMarker: call.query.get('version-id-marker') ?? '',
    NextKeyMarker: next && shown(next),
    NextVersionIdMarker: next && 'null',
    Version: items({ VersionId: 'null', IsLatest: true, Owner: owner }),
    CommonPrefixes: prefixes,
  });
};

/** An open upload, or the common prefix of several. */
interface UploadItem {
  readonly key: string;
  readonly upload?: OpenUpload;
}

export const listUploads: Handler = async (call) => {
  const { prefix, delimiter, asked, limit, shown, head } = listParametersOf(call, 'max-uploads');
  const keyMarker = call.query.get('key-marker') ?? '';
  const idMarker = call.query.get('upload-id-marker') ?? '';
  const items = new Map<string, UploadItem>();
  for (const upload of await call.buckets.listUploads(call.caller, call.bucket)) {
    const { key, id } = upload;
    if (!key.startsWith(prefix)) continue;
    const end = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
    const item = end < 0 ? { key, upload } : { key: key.slice(0, end + delimiter.length) };
    const isLater = end < 0 && key === keyMarker && idMarker !== '' && id > idMarker;
    if (isLater || orderKeyOf(item.key) > orderKeyOf(keyMarker))
      items.set(`${orderKeyOf(item.key)}\0${end < 0 ? id : ''}`, item);
  }
  const sorted = [...items.keys()].sort().flatMap((order) => items.get(order) ?? []);
  const page = sorted.slice(0, limit);
  const last = sorted.length > limit ? page.at(-1) : undefined;
  return xmlAnswer('ListMultipartUploadsResult', {
    Bucket: call.bucket,
    ...head,
    KeyMarker: shown(keyMarker),
    UploadIdMarker: idMarker,
    NextKeyMarker: last && shown(last.key),
    NextUploadIdMarker: last?.upload?.id,
    MaxUploads: asked,
    IsTruncated: last !== undefined,
    Upload: page.flatMap(({ key, upload }) => {
      if (upload === undefined) return [];
      const Initiated = new Date(upload.begunAtMs).toISOString();
      const who = { Initiator: owner, Owner: owner };
      return { Key: shown(key), UploadId: upload.id, Initiated, ...who, StorageClass: 'STANDARD' };
    }),
    CommonPrefixes: page.flatMap(({ key, upload }) => (upload ? [] : { Prefix: shown(key) })),
  });
};
