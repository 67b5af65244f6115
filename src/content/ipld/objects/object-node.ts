/**
 * The node of an S3 object. It is a UnixFS file with an mtime and one link, to the file as an add
 * builds it. One further protobuf field has the object's ETag and headers as JSON. Other readers of
 * UnixFS skip that field, and it follows moves, rollbacks and backups without a table.
 */
import { hash } from 'node:crypto';
import { decode as decodePb } from '@ipld/dag-pb';
import { UnixFS } from 'ipfs-unixfs';
import { CID } from 'multiformats/cid';
import { create as createDigest } from 'multiformats/hashes/digest';
import { sha256 } from 'multiformats/hashes/sha2';
import type { Ms } from '#base/brand.ts';
import type { ObjectInfo } from '#base/wire/files/object-info.ts';
import { type Attributes, attributeFields, mtimeOfMs } from '../attributes.ts';
import { dagPbCode } from '../cid-text.ts';
import { innerData } from '../file-nodes.ts';
import { type Linked, linkTo } from '../tree-edit/folder-blocks.ts';
import { encodeBlock, usualLinks, type WrittenCid } from '../usual-links.ts';
import { encodeInfo, folderInfoOf, infoOf } from './info-field.ts';

/** The last moment of the year 9999. */
const wallMsMax: Ms = 253_402_300_799_999;

/** What an object's node says about its content. */
export interface ObjectFacts {
  readonly bytes: number;
  readonly modifiedAtMs: Ms;
  readonly info: ObjectInfo;
  /** The attributes of the replaced file, if the object keeps its mode and its exact mtime. */
  readonly attributes?: Attributes | undefined;
}

export function encodeObjectNode(
  content: Linked,
  { bytes, modifiedAtMs, info, attributes }: ObjectFacts,
): Linked & { readonly block: Uint8Array } {
  const fields = attributeFields({ mtime: mtimeOfMs(modifiedAtMs), ...attributes });
  const data = [innerData([bytes]), fields, ...encodeInfo(info)];
  const block = encodeBlock([linkTo('', content)], Buffer.concat(data));
  const digest = createDigest(sha256.code, hash('sha256', block, 'buffer'));
  return { cid: CID.createV1(dagPbCode, digest), size: content.size + block.length, block };
}

function partsOf(block: Uint8Array): { links: WrittenCid[]; data: Uint8Array } {
  const usual = usualLinks(block, (cid) => cid);
  if (usual !== null) return { links: usual.links, data: block.subarray(usual.data) };
  const { Links, Data: data = new Uint8Array() } = decodePb(block);
  return { links: Links.map(({ Hash }) => Buffer.from(Hash.bytes).toString('latin1')), data };
}

export type EntryNode = { readonly modifiedAtMs: Ms | null } & (
  | { readonly type: 'folder'; readonly isEmpty: boolean; readonly info: ObjectInfo | null }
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
  if (node.isDirectory())
    return {
      type: 'folder',
      modifiedAtMs,
      isEmpty: content === undefined,
      info: folderInfoOf(parts.data),
    };
  if (node.type === 'symlink') return { type: 'symlink', modifiedAtMs };
  const isPlain = content === undefined || further !== undefined || node.data !== undefined;
  const info = isPlain ? null : infoOf(parts.data);
  if (content === undefined || info === null || modifiedAtMs === null)
    return { type: 'file', modifiedAtMs };
  return { type: 'object', content, bytes: Number(node.fileSize()), modifiedAtMs, info };
}
