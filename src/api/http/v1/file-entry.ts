/**
 * Describes what lies at a path of pinned content: a file's size and type, or one page of a
 * folder's own entries. It reads only the blocks of that page, however large the tree is. The
 * content thread does the sorting.
 */

import { buffer } from 'node:stream/consumers';
import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';
import { typeByExtension } from '#base/file-extensions.ts';
import { headBytes } from '#base/system/media-type.ts';
import { timeText } from '#base/system/time-text.ts';
import type { FolderOrder } from '#content/api.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { cidText, parseCid, rawCode } from '#content/ipld/cid-text.ts';
import { fileBytes, sizeOf } from '#content/ipld/file-bytes.ts';
import {
  type Child,
  childrenAfter,
  type Directory,
  sourceOf,
} from '#content/ipld/folder-entries.ts';
import { infoOf } from '#content/ipld/objects/info-field.ts';
import { wallMsOf } from '#content/ipld/objects/object-node.ts';
import { type Entry, loadEntry, readError, resolvePath } from '#content/ipld/resolve-path.ts';
import { pathInside } from '#content/ipld/tar-folder.ts';
import { localRead } from '#files/pins/api.ts';
import { type Blocks, createPinnedBlocks, type PinnedBlocks } from '#files/pins/blocks.ts';
import type { Agent } from '../agent.ts';
import { fileTypeOf } from '../gateway/file-type.ts';
import { onlyNameOf } from '../server/access.ts';
import { readersOf } from '../server/readers.ts';
import type { Exchange, Sent } from '../server/route.ts';

const loadsAtOnce = 8;
/** The blocks that are loaded at once, at the most that a usual one takes. */
const reservedBytes = 1024 * 1024;
/** For this many folders it is remembered where their pages start. */
const foldersMax = 64;

type FolderEntry = Sent<'FolderEntry'>;

interface Page {
  readonly offset: number;
  readonly limit: number;
}

function typeOf(entry: Entry): FolderEntry['type'] {
  if (entry.type === 'directory' || entry.type === 'object') return entry.type;
  return entry.type === 'file' && entry.unixfs.type === 'symlink' ? 'symlink' : 'file';
}

function modifiedAtOf(entry: Entry): string | null {
  const wallMs = 'unixfs' in entry ? wallMsOf(entry.unixfs) : null;
  return wallMs === null ? null : timeText(wallMs);
}

/** Clients of S3 often send a type that says nothing. */
function listedTypeOf(name: string, entry: Entry): string | null {
  const data = entry.type === 'file' ? entry.node.Data : undefined;
  const given = data && infoOf(data)?.headers['content-type'];
  return given && !given.endsWith('/octet-stream') ? given : typeByExtension(name);
}

async function childEntry({ name, cid, bytes }: Child, blocks: Blocks): Promise<FolderEntry> {
  const child = { name, cid: cidText(cid) };
  // A raw block is a whole file, and its link has its size.
  if (cid.code === rawCode && bytes !== undefined)
    return { ...child, type: 'file', bytes, modifiedAt: null, mediaType: typeByExtension(name) };
  const entry = await loadEntry(cid, blocks.load);
  const type = typeOf(entry);
  return {
    ...child,
    type,
    bytes: type === 'file' ? sizeOf(entry) : (bytes ?? null),
    modifiedAt: modifiedAtOf(entry),
    mediaType: type === 'file' ? listedTypeOf(name, entry) : null,
  };
}

async function entriesOf(children: readonly Child[], blocks: Blocks): Promise<FolderEntry[]> {
  const entries: FolderEntry[] = [];
  for (let at = 0; at < children.length; at += loadsAtOnce) {
    const group = children.slice(at, at + loadsAtOnce);
    entries.push(...(await Promise.all(group.map((child) => childEntry(child, blocks)))));
  }
  return entries;
}

async function pageOf(
  folder: Directory,
  blocks: Blocks,
  { offset, limit }: Page,
  starts: number[],
) {
  const children: Child[] = [];
  let next: number | null = null;
  for await (const child of childrenAfter(folder, sourceOf(blocks.load), offset, starts)) {
    if (children.length === limit) {
      next = offset + limit;
      break;
    }
    children.push(child);
  }
  return { entries: await entriesOf(children, blocks), next };
}

async function sortedPageOf(
  agent: EntryDeps,
  cid: CidText,
  blocks: PinnedBlocks,
  order: FolderOrder,
) {
  const page = await agent.reads.sortedPage({ cid, root: blocks.root }, order);
  const children = page.entries.map((child) => ({
    ...child,
    cid: parseCid(child.cid, 'an entry'),
  }));
  const end = order.offset + order.limit;
  const { total, bytes } = page;
  return {
    entries: await entriesOf(children, blocks),
    next: end < total ? end : null,
    total,
    bytes,
  };
}

interface Asked extends Page {
  readonly cid: string;
  readonly path: string;
  readonly sort?: FolderOrder['sort'] | undefined;
  readonly descending: boolean;
  readonly contains?: string | undefined;
}

export type EntryDeps = Pick<Agent, 'reads' | 'pinset' | 'query' | 'confirm'>;

export type DescribeEntry = (asked: Asked, exchange: Exchange) => Promise<Sent<'FileEntry'>>;

export function createEntryReader(agent: EntryDeps): DescribeEntry {
  const open = createPinnedBlocks(agent);
  const starts = new LRUCache<string, number[]>({ max: foldersMax, memoMethod: () => [] });
  return async (asked, exchange) => {
    const { cid, names: inCid } = cidReferenceOf(
      await agent.pinset.references.resolveName(asked.cid),
    );
    const path = pathInside([...inCid, asked.path].join('/'), 'path') ?? '';
    const names = path === '' ? [] : path.split('/');
    const reader = readersOf(agent)(exchange);
    reader.reserve(reservedBytes);
    const root = parseCid(cid, 'cid');
    const blocks = await open(root, reader.signal);
    // Another pin may have the same content, and a token for one name must not learn its name.
    const pinName =
      onlyNameOf(exchange.request) ??
      (await agent.query('pins.get', { cid }, localRead)).value?.name ??
      null;
    const load = (at: CID): Promise<Entry> => loadEntry(at, blocks.load);
    try {
      const target = await resolvePath(root, names, blocks.load);
      const entry = await load(target);
      const type = typeOf(entry);
      const name = names.at(-1) ?? pinName ?? '';
      const plain = { bytes: null, mediaType: null, entries: [], next: null };
      const modifiedAt = modifiedAtOf(entry);
      const found = { name, cid: cidText(target), type, path, pinName, modifiedAt, ...plain };
      const { descending, contains, offset, limit } = asked;
      const { sort = descending || contains ? 'name' : undefined } = asked;
      if (entry.type === 'directory' && sort !== undefined) {
        const order = { sort, descending, contains, offset, limit };
        return { ...found, ...(await sortedPageOf(agent, found.cid, blocks, order)) };
      }
      if (entry.type === 'directory')
        return { ...found, ...(await pageOf(entry, blocks, asked, starts.memo(found.cid))) };
      if (type !== 'file') return found;
      const head = () => buffer(fileBytes(entry, { start: 0, end: headBytes }, load, reader.share));
      return { ...found, bytes: sizeOf(entry), mediaType: await fileTypeOf(name, head) };
    } catch (thrown) {
      throw readError(thrown, [cid, ...names].join('/'));
    }
  };
}
