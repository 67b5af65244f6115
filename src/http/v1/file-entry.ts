/**
 * Describes what lies at a path of pinned content: a file's size and type, or one page of a
 * folder's own entries. It reads only the blocks of that page, however large the tree is.
 */

import { buffer } from 'node:stream/consumers';
import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import { cidReferenceOf } from '../../content/formats/cid-reference.ts';
import { cidText, parseCid, rawCode } from '../../content/formats/cid-text.ts';
import { fileBytes, sizeOf } from '../../content/formats/file-bytes.ts';
import { childrenAfter, type Directory, sourceOf } from '../../content/formats/folder-entries.ts';
import {
  type Entry,
  loadEntry,
  readError,
  resolvePath,
} from '../../content/formats/resolve-path.ts';
import { pathInside } from '../../content/formats/tar-folder.ts';
import { localRead } from '../../pinset/api.ts';
import { type Blocks, createPinnedBlocks } from '../../pinset/pins/blocks.ts';
import type { Agent } from '../agent.ts';
import { fileTypeOf, headBytes } from '../gateway/file-type.ts';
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

async function childEntry(
  { name, cid, bytes }: { name: string; cid: CID; bytes: number | undefined },
  blocks: Blocks,
): Promise<FolderEntry> {
  // A raw block is a whole file, and its link has its size.
  if (cid.code === rawCode && bytes !== undefined)
    return { name, cid: cidText(cid), type: 'file', bytes };
  const entry = await loadEntry(cid, blocks.load);
  const type = typeOf(entry);
  return {
    name,
    cid: cidText(cid),
    type,
    bytes: type === 'file' ? sizeOf(entry) : (bytes ?? null),
  };
}

async function pageOf(
  folder: Directory,
  blocks: Blocks,
  { offset, limit }: Page,
  starts: number[],
) {
  const children: Parameters<typeof childEntry>[0][] = [];
  let next: number | null = null;
  for await (const child of childrenAfter(folder, sourceOf(blocks.load), offset, starts)) {
    if (children.length === limit) {
      next = offset + limit;
      break;
    }
    children.push(child);
  }
  const entries: FolderEntry[] = [];
  while (children.length > 0) {
    const group = children.splice(0, loadsAtOnce);
    entries.push(...(await Promise.all(group.map((child) => childEntry(child, blocks)))));
  }
  return { entries, next };
}

export type DescribeEntry = (
  asked: Page & { readonly cid: string; readonly path: string },
  exchange: Exchange,
) => Promise<Sent<'FileEntry'>>;

export function createEntryReader(agent: Pick<Agent, 'block' | 'pinset' | 'query'>): DescribeEntry {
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
    const pinName = (await agent.query('pins.get', { cid }, localRead)).value?.name ?? null;
    const load = (at: CID): Promise<Entry> => loadEntry(at, blocks.load);
    try {
      const target = await resolvePath(root, names, blocks.load);
      const entry = await load(target);
      const type = typeOf(entry);
      const name = names.at(-1) ?? pinName ?? '';
      const plain = { bytes: null, mediaType: null, entries: [], next: null };
      const found = { name, cid: cidText(target), type, path, pinName, ...plain };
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
