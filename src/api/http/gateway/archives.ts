/**
 * Streams a UnixFS tree as a tar or ZIP archive with one top entry. The walk keeps only the folders
 * on its path, so a visitor's download of any size needs no listing in memory.
 */

import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { attributesOfEntry, withSafeMode } from '#content/ipld/attributes.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { pathCharsMax } from '#content/ipld/entry-path.ts';
import { fileBytes } from '#content/ipld/file-bytes.ts';
import { type Child, childrenOf, sourceOf } from '#content/ipld/folder-entries.ts';
import { fileListing, openLinksMax } from '#content/ipld/list-tree.ts';
import type { ReadShare } from '#content/ipld/read-memory.ts';
import { type Entry, loadEntry } from '#content/ipld/resolve-path.ts';
import { type TarItem, writeTar } from '#content/ipld/tar-folder.ts';
import { writeZip } from '#content/ipld/zip-file.ts';
import type { Reader } from '../server/readers.ts';

export const linkTargetOf = (entry: Entry): Uint8Array | null =>
  entry.type === 'file' && entry.unixfs.type === 'symlink'
    ? (entry.unixfs.data ?? new Uint8Array())
    : null;

/** Whether an archive's entry with this name stays in its folder when it is unpacked. */
export const isPlainName = (name: string): boolean => !/^\.{0,2}$|[/\0]/.test(name);

interface Item extends TarItem {
  readonly entry: Entry;
}

interface OpenFolder {
  readonly cid: CID;
  readonly path: string;
  /** The links of this folder and of those above it. */
  readonly links: number;
  readonly children: AsyncIterator<Child>;
  lastName: string | null;
}

function itemOf(path: string, entry: Entry): Item {
  if (entry.type === 'object') throw new AgentError('bad-request', `${entry.cid} is not UnixFS`);
  const own: TarItem =
    entry.type === 'directory'
      ? { path, type: 'directory', bytes: 0, attributes: attributesOfEntry(entry) }
      : fileListing(path, entry);
  const bytes = linkTargetOf(entry)?.length ?? own.bytes;
  return { ...withSafeMode(own), bytes, entry };
}

/** Depth first, within the limits of a listing. */
async function* itemsOf(root: CID, top: string, load: BlockLoader): AsyncGenerator<Item> {
  const open: OpenFolder[] = [];

  async function visit(cid: CID, path: string): Promise<Item> {
    if (path.length - top.length - 1 > pathCharsMax)
      throw new AgentError('too-large', `a path has more than ${pathCharsMax} characters`);
    const entry = await loadEntry(cid, load);
    if (entry.type !== 'directory') return itemOf(path, entry);
    const links = (open.at(-1)?.links ?? 0) + entry.node.Links.length;
    if (links > openLinksMax)
      throw new AgentError('too-large', `one path has more than ${openLinksMax} links`);
    const children = childrenOf(entry, sourceOf(load))[Symbol.asyncIterator]();
    open.push({ cid, path, links, children, lastName: null });
    return itemOf(path, entry);
  }

  yield await visit(root, top);
  for (let folder = open.at(-1); folder !== undefined; folder = open.at(-1)) {
    const next = await folder.children.next();
    if (next.done === true) {
      open.pop();
      continue;
    }
    const { name, cid } = next.value;
    if (!isPlainName(name) || name === folder.lastName)
      throw new AgentError('bad-request', `${folder.cid} has an entry ${JSON.stringify(name)}`);
    folder.lastName = name;
    yield await visit(cid, `${folder.path}/${name}`);
  }
}

const readerOf =
  (load: BlockLoader, share: ReadShare) =>
  ({ entry, bytes }: Item): Uint8Array | AsyncIterable<Uint8Array> =>
    linkTargetOf(entry) ??
    fileBytes(entry, { start: 0, end: bytes }, (cid) => loadEntry(cid, load), share);

export async function* tarOf(
  root: CID,
  load: BlockLoader,
  share: ReadShare,
  { name = `${root}`, folderSuffix = '/' } = {},
): AsyncGenerator<Uint8Array> {
  // A fixed time, so that the same tree always gives the same archive.
  const how = { mtime: new Date(0), folderSuffix };
  yield* writeTar(itemsOf(root, name, load), readerOf(load, share), how);
}

export const zipOf = (
  root: CID,
  load: BlockLoader,
  reader: Reader,
  name: string,
): AsyncIterable<Uint8Array> =>
  writeZip(itemsOf(root, name, load), readerOf(load, reader.share), reader.reserveMore);
