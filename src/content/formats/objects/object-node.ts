/**
 * The node of an S3 object. It is a UnixFS file with an mtime and one link, to the file as an add
 * builds it. One further protobuf field has the object's ETag and headers as JSON. Other readers of
 * UnixFS skip that field, and it follows moves, rollbacks and backups without a table.
 */
import { hash } from 'node:crypto';
import { decode as decodePb } from '@ipld/dag-pb';
import { UnixFS } from 'ipfs-unixfs';
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { create as createDigest } from 'multiformats/hashes/digest';
import { sha256 } from 'multiformats/hashes/sha2';
import type { Ms } from '../../../base/brand.ts';
import { hot } from '../../../wire/hot-schema.ts';
import { type ObjectInfo, objectInfoSchema } from '../../../wire/object-info.ts';
import { attributeFields, mtimeOfMs } from '../attributes.ts';
import { dagPbCode } from '../cid-text.ts';
import { innerData } from '../file-nodes.ts';
import { type Linked, linkTo } from '../tree-edit/folder-blocks.ts';
import { encodeBlock, usualLinks, type WrittenCid } from '../usual-links.ts';

const wireTypes = { varint: 0, bytes: 2 } as const;
/** Far above the numbers that UnixFS assigns. */
const infoField = 1000;
const infoTag = (infoField << 3) | wireTypes.bytes;
/** The last moment of the year 9999. */
const wallMsMax: Ms = 253_402_300_799_999;

const utf8 = new TextDecoder();

/** What an object's node says about its content. */
export interface ObjectFacts {
  readonly bytes: number;
  readonly modifiedAtMs: Ms;
  readonly info: ObjectInfo;
}

const varintOf = (value: number): Uint8Array =>
  varint.encodeTo(value, new Uint8Array(varint.encodingLength(value)));

export function encodeObjectNode(
  content: Linked,
  { bytes, modifiedAtMs, info }: ObjectFacts,
): Linked & { readonly block: Uint8Array } {
  const json = Buffer.from(JSON.stringify(info));
  const mtime = attributeFields({ mtime: mtimeOfMs(modifiedAtMs) });
  const data = [innerData([bytes]), mtime, varintOf(infoTag), varintOf(json.length), json];
  const block = encodeBlock([linkTo('', content)], Buffer.concat(data));
  const digest = createDigest(sha256.code, hash('sha256', block, 'buffer'));
  return { cid: CID.createV1(dagPbCode, digest), size: content.size + block.length, block };
}

/** The bytes of the extra field, or null. The data must be valid protobuf. */
function infoFieldOf(data: Uint8Array): Uint8Array | null {
  for (let at = 0; at < data.length; ) {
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

function partsOf(block: Uint8Array): { links: WrittenCid[]; data: Uint8Array } {
  const usual = usualLinks(block, (cid) => cid);
  if (usual !== null) return { links: usual.links, data: block.subarray(usual.data) };
  const { Links, Data: data = new Uint8Array() } = decodePb(block);
  return { links: Links.map(({ Hash }) => Buffer.from(Hash.bytes).toString('latin1')), data };
}

export type EntryNode = { readonly modifiedAtMs: Ms | null } & (
  | { readonly type: 'folder'; readonly isEmpty: boolean }
  | { readonly type: 'file' | 'symlink' }
  | ({ readonly type: 'object'; readonly content: WrittenCid } & ObjectFacts)
);

export function wallMsOf({ mtime }: Pick<UnixFS, 'mtime'>): Ms | null {
  const wallMs = mtime && Number(mtime.secs) * 1000 + Math.floor((mtime.nsecs ?? 0) / 1e6);
  return wallMs !== undefined && wallMs >= 0 && wallMs <= wallMsMax ? wallMs : null;
}

/** Tells what the dag-pb block of a folder's entry is. Returns null if it is not UnixFS. */
export function decodeEntryNode(block: Uint8Array): EntryNode | null {
  let parts: ReturnType<typeof partsOf>;
  let node: UnixFS;
  try {
    parts = partsOf(block);
    node = UnixFS.unmarshal(parts.data);
  } catch {
    return null;
  }
  const modifiedAtMs = wallMsOf(node);
  const [content, further] = parts.links;
  if (node.isDirectory()) return { type: 'folder', modifiedAtMs, isEmpty: content === undefined };
  if (node.type === 'symlink') return { type: 'symlink', modifiedAtMs };
  const isPlain = content === undefined || further !== undefined || node.data !== undefined;
  const info = isPlain ? null : infoOf(parts.data);
  if (content === undefined || info === null || modifiedAtMs === null)
    return { type: 'file', modifiedAtMs };
  return { type: 'object', content, bytes: Number(node.fileSize()), modifiedAtMs, info };
}
