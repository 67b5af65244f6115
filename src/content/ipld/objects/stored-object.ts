/**
 * Reads the entries of a tree as S3 objects. A file is an object under its path. A folder is an
 * empty object under its path with a slash, if it has an mtime or no entries.
 */
import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import type { ObjectInfo } from '#base/wire/files/object-info.ts';
import type { BlockLoader } from '../car-file.ts';
import { cidText, dagPbCode, rawCode } from '../cid-text.ts';
import { sizeOf } from '../file-bytes.ts';
import { loadEntry } from '../resolve-path.ts';
import { createFolderBlocks, type Linked } from '../tree-edit/folder-blocks.ts';
import { findEntry } from '../tree-edit/folders.ts';
import { folderEtag } from './info-field.ts';
import { decodeEntryNode, type EntryNode } from './object-node.ts';

/** What a listing shows of an object. */
export interface ListedObject {
  readonly key: string;
  readonly bytes: number;
  /** null for a file without an mtime. */
  readonly modifiedAtMs: Ms | null;
  readonly etag: string;
}

export interface StoredObject extends ListedObject {
  readonly type: EntryNode['type'];
  /** The CID that its folder links to. */
  readonly node: CidText;
  /** The CID of its bytes without the metadata, as its node spells it. */
  readonly content: string;
  /** null unless S3 has written it. */
  readonly info: ObjectInfo | null;
}

export const isMarker = (node: EntryNode | null): boolean =>
  node?.type === 'folder' && (node.isEmpty || node.modifiedAtMs !== null);

/** The suffix tells clients that this is no MD5 of the bytes. */
const etagOf = (cid: CID): string => `${hash('md5', cidText(cid), 'hex')}-1`;

export async function entryNodeOf(cid: CID, load: BlockLoader): Promise<EntryNode | null> {
  if (cid.code === dagPbCode) return decodeEntryNode(await load(cid));
  return cid.code === rawCode ? { type: 'file', modifiedAtMs: null } : null;
}

/** `link` is not looked at for an object or a folder, so a listing need not decode it. */
export async function listedOf(
  key: string,
  node: EntryNode,
  link: () => Linked,
  load: BlockLoader,
): Promise<ListedObject> {
  const { modifiedAtMs } = node;
  if (node.type === 'object') return { key, bytes: node.bytes, modifiedAtMs, etag: node.info.etag };
  if (node.type === 'folder') return { key, bytes: 0, modifiedAtMs, etag: folderEtag };
  const { cid, size } = link();
  const bytes = cid.code === rawCode && size > 0 ? size : sizeOf(await loadEntry(cid, load));
  return { key, bytes, modifiedAtMs, etag: etagOf(cid) };
}

/** Follows names that match byte by byte. Returns null if nothing is there. */
export async function linkAt(
  root: CID,
  names: readonly string[],
  load: BlockLoader,
): Promise<Linked | null> {
  const blocks = createFolderBlocks(load);
  let link: Linked | null = { cid: root, size: 0 };
  for (const name of names) {
    const folder = await blocks.read(link.cid);
    link = folder && (await findEntry(blocks, folder, name));
    if (link === null) break;
  }
  return link;
}

/** The folders of recent reads, by the root's CID and their path. */
const folders = new LRUCache<string, CID>({ max: 256 });

async function linkOfKey(root: CID, key: string, load: BlockLoader): Promise<Linked | null> {
  const names = key.split('/');
  const last = names.splice(-1);
  const id = [root, ...names].join('/');
  const folder = folders.get(id) ?? (await linkAt(root, names, load))?.cid;
  if (folder === undefined) return null;
  folders.set(id, folder);
  return linkAt(folder, last, load);
}

export async function objectAt(
  root: CID,
  key: string,
  load: BlockLoader,
): Promise<StoredObject | null> {
  const wantsFolder = key.endsWith('/');
  const link = await linkOfKey(root, wantsFolder ? key.slice(0, -1) : key, load);
  const node = link && (await entryNodeOf(link.cid, load));
  if (link === null || node === null) return null;
  if (wantsFolder ? !isMarker(node) : node.type === 'folder') return null;
  // A link's size is only a claim, and a response must have the length that it states.
  const listed = await listedOf(key, node, () => ({ ...link, size: 0 }), load);
  const isObject = node.type === 'object';
  return {
    ...listed,
    type: node.type,
    node: cidText(link.cid),
    content: `${isObject ? CID.decode(Buffer.from(node.content, 'latin1')) : link.cid}`,
    info: 'info' in node ? node.info : null,
  };
}
