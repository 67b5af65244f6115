/** Streams a UnixFS tree as a tar archive, whose one top entry is named by its CID by default. */

import type { CID } from 'multiformats/cid';
import { AgentError } from '../../base/error.ts';
import type { BlockLoader } from '../../content/formats/car-file.ts';
import { fileBytes, sizeOf } from '../../content/formats/file-bytes.ts';
import { childrenOf, sourceOf } from '../../content/formats/folder-entries.ts';
import type { ReadShare } from '../../content/formats/read-memory.ts';
import { type Entry, loadEntry } from '../../content/formats/resolve-path.ts';
import { type TarItem, writeTar } from '../../content/formats/tar-folder.ts';

/** Each level keeps its folder's entries in memory. */
const depthMax = 64;

export const linkTargetOf = (entry: Entry): Uint8Array | null =>
  entry.type === 'file' && entry.unixfs.type === 'symlink'
    ? (entry.unixfs.data ?? new Uint8Array())
    : null;

interface Item extends TarItem {
  readonly entry: Entry;
}

/** Refuses names that would leave the top folder when the archive is unpacked. */
async function* itemsOf(cid: CID, names: string[], load: BlockLoader): AsyncGenerator<Item> {
  const entry = await loadEntry(cid, load);
  if (entry.type === 'object') throw new AgentError('bad-request', `${cid} is not UnixFS`);
  if (names.length > depthMax)
    throw new AgentError('too-large', `an archive has at most ${depthMax} levels of folders`);
  const path = names.join('/');
  if (entry.type !== 'directory') {
    const link = linkTargetOf(entry);
    if (link === null) yield { path, entry, type: 'file', bytes: sizeOf(entry) };
    else yield { path, entry, type: 'file', bytes: link.length, symlink: true };
    return;
  }
  yield { path, entry, type: 'directory', bytes: 0 };
  let last: string | null = null;
  for await (const { name, cid: child } of childrenOf(entry, sourceOf(load))) {
    if (/^\.{0,2}$|[/\0]/.test(name) || name === last)
      throw new AgentError('bad-request', `${cid} has an entry ${JSON.stringify(name)}`);
    last = name;
    yield* itemsOf(child, [...names, name], load);
  }
}

export async function* tarOf(
  root: CID,
  load: BlockLoader,
  share: ReadShare,
  { name = `${root}`, folderSuffix = '/' } = {},
): AsyncGenerator<Uint8Array> {
  const read = ({ entry, bytes }: Item): Uint8Array | AsyncIterable<Uint8Array> =>
    linkTargetOf(entry) ??
    fileBytes(entry, { start: 0, end: bytes }, (cid) => loadEntry(cid, load), share);
  // A fixed time, so that the same tree always gives the same archive.
  yield* writeTar(itemsOf(root, [name], load), read, { mtime: new Date(0), folderSuffix });
}
