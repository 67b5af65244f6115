/**
 * Lists a UnixFS folder and everything below it. A folder that occurs many times is read once, and
 * the size of the listing is known before its first page. A small DAG that unfolds to a huge tree
 * is therefore refused at the cost of its own blocks.
 */

import type { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Listing } from '../api.ts';
import { type Attributes, attributesOfEntry } from './attributes.ts';
import { type BlockKey, blockKey, cidText, rawCode, wantedCid } from './cid-text.ts';
import { type WalkKey, walkKey } from './dag-walk.ts';
import { sizeOf } from './file-bytes.ts';
import { childrenOf, type Directory, type Child as Link, type Source } from './folder-entries.ts';
import type { Pace } from './pace.ts';
import { readAhead } from './read-ahead.ts';
import type { ReadMemory } from './read-memory.ts';
import type { Entry } from './resolve-path.ts';

const pathCharactersMax = 4096;
/** Beyond this depth even names of one character make a path too long. */
const depthMax = pathCharactersMax / 2;
/** The paths of a listing may have this many characters for each entry that it may have. */
const charactersPerEntry = 64;
/** Limit on the links of the folders on one path, which are all decoded at the same time. */
export const openLinksMax = 200_000;

const pageEntries = 2000;
/**
 * A folder reads this many of its entries ahead. Of those that are folders, it keeps small ones.
 */
const aheadMax = 64;
const aheadLinksMax = 256;
const aheadBytes = 64 * 1024;

/** Takes the next entries of a listing. The listing waits for it. */
export type OnPage = (page: Listing[]) => Promise<void>;

export interface TreeDeps {
  readonly store: { bytesOf(key: BlockKey): number | null };
  readonly source: Source;
  readonly load: (cid: CID) => Promise<Entry>;
  readonly memory: ReadMemory;
  readonly pace: Pace;
  readonly onPage: OnPage;
}

/** An entry whose `path` is still its name. */
interface Child extends Listing {
  readonly folder?: Folder;
}

/** A folder with the totals of its own listing. */
interface Folder {
  readonly children: Child[];
  readonly bytes: number;
  readonly attributes: Attributes | undefined;
  entries: number;
  characters: number;
  longestPath: number;
}

const tooLarge = (why: string): AgentError =>
  new AgentError('too-large', `the folder has ${why}; list its parts, or get it as a CAR`);

/** The CID as a flat string. As it is built, it takes twenty times the memory. */
const flatText = (cid: CID): CidText => Buffer.from(cidText(cid), 'latin1').toString('latin1');

export function fileListing(path: string, entry: Entry): Listing {
  const attributes = attributesOfEntry(entry);
  const file: Listing = {
    path,
    type: 'file',
    bytes: sizeOf(entry),
    ...(attributes && { attributes }),
  };
  return entry.type === 'file' && entry.unixfs.type === 'symlink'
    ? { ...file, symlink: true }
    : file;
}

function readFolders(top: Directory, deps: TreeDeps, entriesMax: number): Promise<Folder> {
  const charactersMax = entriesMax * charactersPerEntry;
  const folders = new Map<WalkKey, Folder>();
  const read = { entries: 0, characters: 0 };
  /** Links to one block share its load. */
  const loadsAhead = new Map<WalkKey, Promise<Entry>>();
  let openLinks = 0;

  function check({ entries, characters }: typeof read): void {
    if (entries > entriesMax) throw tooLarge(`more than ${entriesMax} entries`);
    if (characters > charactersMax)
      throw tooLarge(`paths of more than ${charactersMax} characters in all`);
  }

  /** Returns a file's listing, or a folder's entry. Returns null if that is not worth keeping. */
  async function look({ name: path, cid, bytes: claim }: Link): Promise<Child | Directory | null> {
    const own = (): CidText | undefined => (wantedCid(cidText(cid)) ? flatText(cid) : undefined);
    // A raw block is a whole file, which need not be read for its size.
    const rawBytes =
      cid.code === rawCode ? (deps.store.bytesOf(blockKey(cid)) ?? claim) : undefined;
    if (rawBytes !== undefined) return { path, type: 'file', bytes: rawBytes, cid: own() };
    const key = walkKey(cid);
    if (folders.has(key)) return null;
    const loading = loadsAhead.get(key) ?? deps.load(cid);
    loadsAhead.set(key, loading);
    const entry = await loading;
    if (entry.type !== 'directory') return { ...fileListing(path, entry), cid: own() };
    return entry.node.Links.length <= aheadLinksMax ? entry : null;
  }

  async function childAt({ name, cid }: Link, seen: Child | Directory | null, depth: number) {
    if (seen !== null && !('node' in seen)) return seen;
    const folder =
      folders.get(walkKey(cid)) ??
      (await readFolder(seen ?? ((await deps.load(cid)) as Directory), depth + 1));
    folders.set(walkKey(cid), folder);
    const { bytes, attributes } = folder;
    return { path: name, type: 'directory', bytes, attributes, folder } as const;
  }

  async function readFolder(directory: Directory, depth: number): Promise<Folder> {
    openLinks += directory.node.Links.length;
    if (depth > depthMax) throw tooLarge(`more than ${depthMax} levels`);
    if (openLinks > openLinksMax) throw tooLarge(`more than ${openLinksMax} links on one path`);
    const bytes = sizeOf(directory);
    const attributes = attributesOfEntry(directory);
    const folder: Folder = {
      children: [],
      bytes,
      attributes,
      entries: 0,
      characters: 0,
      longestPath: 0,
    };
    const links = readAhead(childrenOf(directory, deps.source), {
      read: look,
      bytesOf: ({ cid }) => (cid.code === rawCode ? 0 : aheadBytes),
      itemsMax: aheadMax,
      bytesMax: Infinity,
      share: deps.memory.share(),
    });
    for await (const [link, seen] of links) {
      const { name } = link;
      loadsAhead.delete(walkKey(link.cid));
      await deps.pace();
      read.entries += 1;
      read.characters += name.length;
      check(read);
      const child: Child = await childAt(link, seen, depth);
      const { entries = 0, characters = 0, longestPath = 0 } = child.folder ?? {};
      folder.children.push(child);
      folder.entries += 1 + entries;
      folder.characters += name.length + characters + entries * (name.length + 1);
      const longest = name.length + (entries > 0 ? 1 + longestPath : 0);
      folder.longestPath = Math.max(folder.longestPath, longest);
      check(folder);
      if (longest > pathCharactersMax)
        throw tooLarge(`a path of more than ${pathCharactersMax} characters`);
    }
    openLinks -= directory.node.Links.length;
    return folder;
  }

  return readFolder(top, 0);
}

/** Passes on everything below the folder, depth first, or throws `too-large` before any of it. */
export async function listFolder(
  top: Directory,
  deps: TreeDeps,
  entriesMax: number,
): Promise<void> {
  const found: Listing[] = [];
  async function unfold({ children }: Folder, prefix: string): Promise<void> {
    for (const child of children) {
      await deps.pace();
      if (found.length >= pageEntries) await deps.onPage(found.splice(0));
      const { type, bytes, cid, symlink, attributes, folder } = child;
      const path = `${prefix}${child.path}`;
      const own: Listing = { path, type, bytes, ...(attributes && { attributes }) };
      if (folder === undefined) found.push({ ...own, cid, ...(symlink && { symlink }) });
      else {
        found.push(own);
        await unfold(folder, path === '' ? '' : `${path}/`);
      }
    }
  }
  const folder = await readFolders(top, deps, entriesMax);
  const { bytes, attributes } = folder;
  if (attributes !== undefined) found.push({ path: '', type: 'directory', bytes, attributes });
  await unfold(folder, '');
  await deps.onPage(found);
}
