/** The operations of multipart uploads, apart from the listing of a bucket's uploads. */

import { childrenNamed, type XmlElement } from '#base/wire/encoding/xml.ts';
import { type Checksum, checksumAlgorithms } from '#base/wire/files/object-info.ts';
import type { PartRow, UploadRow } from '#cluster/catalog/names/upload-rows.ts';
import type { Span } from '#content/api.ts';
import { S3Error } from '#files/buckets/error.ts';
import { checkBodyBytes, type ListedPart, partsMax, totalBytesOf } from '#files/buckets/rules.ts';
import type { OpenUpload, UploadName } from '#files/buckets/uploads.ts';
import { type Call, type Handler, noContent, owner, quoted, xmlAnswer } from './call.ts';
import {
  algorithmOf,
  checksumOfParts,
  checksumPrefix,
  checksumTypeOf,
  checksumXml,
  declaredIn,
  elementOf,
  isCrc,
  partChecksumHeaders,
  partChecksumXml,
} from './checksums.ts';
import { etagsIn, writeConditionsOf } from './conditions.ts';
import { copySourceOf, givenHeadersOf } from './object-reads.ts';
import { lengthOfBody } from './object-writes.ts';
import { digesting } from './payload.ts';
import { numberIn, objectUrlOf } from './request.ts';
import { tagsIn, withTags } from './tagging.ts';
import { malformedXml, readXml, textOf } from './xml-reader.ts';

const listedMax = 1000;
const completionBytesMax = 4 * 1024 * 1024;

const uploadOf = ({ bucket, key, query }: Call): UploadName => ({
  bucket,
  key,
  id: query.get('uploadId') ?? '',
});

function partNumberOf(call: Call): number {
  const number = numberIn(call, 'partNumber') ?? 0;
  if (number >= 1 && number <= partsMax) return number;
  throw new S3Error('InvalidArgument', `partNumber takes 1 to ${partsMax}`);
}

function checksumKindOf({ headers }: Call): UploadRow['checksum'] {
  const named = headers.get(`${checksumPrefix}algorithm`);
  if (named === undefined) return null;
  const algorithm = algorithmOf(named);
  const type = headers.get(`${checksumPrefix}type`) ?? checksumTypeOf(algorithm !== 'crc64nvme');
  if (type === checksumTypeOf(true) || (type === checksumTypeOf(false) && isCrc(algorithm)))
    return { algorithm, isComposite: type === checksumTypeOf(true) };
  throw new S3Error('InvalidRequest', `the checksum ${algorithm} can't have the type ${type}`);
}

export const createUpload: Handler = async (call) => {
  const { buckets, caller, bucket, key } = call;
  const checksum = checksumKindOf(call);
  const id = await buckets.beginUpload(caller, bucket, {
    key,
    headers: withTags(await givenHeadersOf(call), tagsIn(call)),
    checksum,
  });
  const fields = { Bucket: bucket, Key: key, UploadId: id };
  const answer = xmlAnswer('InitiateMultipartUploadResult', fields);
  const headers = checksum && {
    [`${checksumPrefix}algorithm`]: checksum.algorithm.toUpperCase(),
    [`${checksumPrefix}type`]: checksumTypeOf(checksum.isComposite),
  };
  return { ...answer, headers: { ...answer.headers, ...headers } };
};

export const uploadPart: Handler = async (call) => {
  const { buckets, caller, payload, signal } = call;
  const { etag, checksum } = await buckets.putPart(caller, {
    ...uploadOf(call),
    number: partNumberOf(call),
    bytes: lengthOfBody(payload),
    open: (upload) => payload.open({ algorithm: upload.checksum?.algorithm }),
    signal,
  });
  return { headers: { etag: quoted(etag), ...partChecksumHeaders(checksum) } };
};

function copiedSpanOf({ headers }: Call, bytes: number): Span {
  const range = headers.get('x-amz-copy-source-range');
  if (range === undefined) return { offset: 0, length: bytes };
  const [, first, last] = (/^bytes=(\d+)-(\d+)$/.exec(range) ?? []).map(Number);
  const isValid = first !== undefined && last !== undefined && first <= last;
  if (isValid && last < bytes) return { offset: first, length: last - first + 1 };
  // These are the codes of AWS. Ceph has InvalidRange for a range that is too long.
  const code = isValid && first >= bytes ? 'InvalidRequest' : 'InvalidArgument';
  const takes = `bytes=FIRST-LAST within the ${bytes} bytes of the source`;
  throw new S3Error(code, `x-amz-copy-source-range takes ${takes}`);
}

export const copyPart: Handler = async (call) => {
  const { buckets, caller, signal } = call;
  const number = partNumberOf(call);
  const { object } = await copySourceOf(call);
  const span = copiedSpanOf(call, object.bytes);
  checkBodyBytes(span.length);
  async function* content(): AsyncGenerator<Uint8Array> {
    if (span.length > 0) yield* call.read(object.content, span);
  }
  const part = await buckets.putPart(caller, {
    ...uploadOf(call),
    number,
    bytes: span.length,
    open: (upload) => digesting(content(), upload.checksum?.algorithm),
    signal,
  });
  return xmlAnswer('CopyPartResult', {
    LastModified: new Date(part.storedAtMs).toISOString(),
    ETag: quoted(part.etag),
    ...partChecksumXml(part.checksum),
  });
};

function listedPartOf(element: XmlElement): ListedPart {
  const number = textOf(element, 'PartNumber')?.trim() ?? '';
  const etag = textOf(element, 'ETag');
  if (!/^\d{1,5}$/.test(number) || etag === undefined)
    throw malformedXml('a Part needs a PartNumber and an ETag');
  const [checksum = null] = checksumAlgorithms.flatMap((algorithm) => {
    const value = textOf(element, elementOf(algorithm));
    return value ? { algorithm, value } : [];
  });
  return { number: Number(number), etag: etagsIn(etag).join(), checksum };
}

/** Throws if the completion declares a size or a checksum that the parts do not have. */
async function checksumOfObject(
  { headers }: Call,
  upload: OpenUpload,
  parts: readonly PartRow[],
): Promise<Checksum | undefined> {
  const bytes = totalBytesOf(parts);
  if (Number(headers.get('x-amz-mp-object-size') ?? bytes) !== bytes)
    throw new S3Error('InvalidRequest', `x-amz-mp-object-size: the parts have ${bytes} bytes`);
  const declared = declaredIn(headers);
  const kind =
    upload.checksum ?? (declared && { ...declared, isComposite: declared.value.includes('-') });
  if (kind === null) return undefined;
  const summed = parts.map(({ number, bytes, checksum }) => {
    if (checksum?.algorithm === kind.algorithm) return { bytes, value: checksum.value };
    throw new S3Error('InvalidRequest', `part ${number} has no checksum ${kind.algorithm}`);
  });
  const checksum = await checksumOfParts(kind, summed);
  const { algorithm, value } = declared ?? checksum;
  const spellings = [checksum.value, checksum.value.replace(/-\d+$/, '')];
  if (algorithm === checksum.algorithm && spellings.includes(value)) return checksum;
  throw new S3Error('BadDigest', `the parts do not match ${checksumPrefix}${algorithm}`);
}

export const completeUpload: Handler = async (call) => {
  const { buckets, caller, bucket, key, payload, signal } = call;
  const conditions = writeConditionsOf(call);
  const root = await readXml(payload, 'CompleteMultipartUpload', completionBytesMax);
  const parts = root === null ? [] : childrenNamed(root, 'Part').map(listedPartOf);
  if (parts.length === 0) throw malformedXml('it lists no part');
  const { etag, checksum } = await buckets.completeUpload(caller, {
    ...uploadOf(call),
    parts,
    checksumOf: (upload, stored) => checksumOfObject(call, upload, stored),
    conditions,
    signal,
  });
  return xmlAnswer('CompleteMultipartUploadResult', {
    Location: objectUrlOf(call),
    Bucket: bucket,
    Key: key,
    ETag: quoted(etag),
    ...checksumXml(checksum),
  });
};

export const abortUpload: Handler = async (call) => {
  await call.buckets.abortUpload(call.caller, uploadOf(call));
  return noContent;
};

export const listParts: Handler = async (call) => {
  const after = numberIn(call, 'part-number-marker') ?? 0;
  const limit = Math.min(listedMax, numberIn(call, 'max-parts') ?? listedMax);
  const { upload, parts } = await call.buckets.listParts(call.caller, uploadOf(call));
  const following = parts.filter(({ number }) => number > after);
  const page = following.slice(0, limit);
  return xmlAnswer('ListPartsResult', {
    Bucket: call.bucket,
    Key: call.key,
    UploadId: upload.id,
    Initiator: owner,
    Owner: owner,
    StorageClass: 'STANDARD',
    ChecksumAlgorithm: upload.checksum?.algorithm.toUpperCase(),
    ChecksumType: upload.checksum && checksumTypeOf(upload.checksum.isComposite),
    PartNumberMarker: after,
    NextPartNumberMarker: page.at(-1)?.number ?? after,
    MaxParts: limit,
    IsTruncated: following.length > page.length,
    Part: page.map((part) => ({
      PartNumber: part.number,
      LastModified: new Date(part.storedAtMs).toISOString(),
      ETag: quoted(part.etag),
      Size: part.bytes,
      ...partChecksumXml(part.checksum),
    })),
  });
};
