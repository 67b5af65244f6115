/** The protobuf field in which the UnixFS data of an object or a folder has what S3 keeps of it. */
import { hash } from 'node:crypto';
import { varint } from 'multiformats';
import { hot } from '#base/wire/encoding/hot-schema.ts';
import { type ObjectInfo, objectInfoSchema } from '#base/wire/files/object-info.ts';

const wireTypes = { varint: 0, bytes: 2 } as const;
/** Far above the numbers that UnixFS assigns. */
const infoField = 1000;
const infoTag = (infoField << 3) | wireTypes.bytes;
/** More than S3 writes. Edits carry the field along, and it must leave room for the entries. */
const folderDataBytesMax = 64 * 1024;

export const folderEtag = hash('md5', '', 'hex');

const utf8 = new TextDecoder();

const varintOf = (value: number): Uint8Array =>
  varint.encodeTo(value, new Uint8Array(varint.encodingLength(value)));

/** The pieces of the field, which follows all others. */
export function encodeInfo(info: ObjectInfo): Uint8Array[] {
  const json = Buffer.from(JSON.stringify(info));
  return [varintOf(infoTag), varintOf(json.length), json];
}

/** The bytes of the extra field, or null. The data must be valid protobuf. */
function infoFieldOf(data: Uint8Array): Uint8Array | null {
  for (let at = 0; at < data.length;) {
    const [tag, tagBytes] = varint.decode(data, at);
    const hasLength = (tag & 7) === wireTypes.bytes;
    if (!hasLength && (tag & 7) !== wireTypes.varint) return null;
    const [value, valueBytes] = varint.decode(data, at + tagBytes);
    const start = at + tagBytes + valueBytes;
    at = start + (hasLength ? value : 0);
    if (tag === infoTag) return data.subarray(start, at);
  }
  return null;
}

/** Anybody can import a node, so a field that is not valid counts as missing. */
export function infoOf(data: Uint8Array): ObjectInfo | null {
  try {
    const field = infoFieldOf(data);
    return field && hot(objectInfoSchema).parse(JSON.parse(utf8.decode(field)));
  } catch {
    return null;
  }
}

export const folderInfoOf = (data: Uint8Array | undefined): ObjectInfo | null =>
  data === undefined || data.length > folderDataBytesMax ? null : infoOf(data);
