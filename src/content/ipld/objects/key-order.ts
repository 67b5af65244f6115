/**
 * Gives the entries of a folder in the order of their names' UTF-8 bytes. A sharded folder is
 * stored in the order of hashes, so all of it is read, and a sorted window of it is kept for later
 * pages. After an edit, the new folder's window is made from the old one and their difference.
 */
import { LRUCache } from 'lru-cache';
import { firstNotBefore } from '#base/binary-search.ts';
import type { Ms } from '#base/brand.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { WalkKey } from '../dag-walk.ts';
import { compareFolders, type FolderDifference } from '../folder-difference.ts';
import {
  type CompactEntry,
  type FolderNode,
  folderEntriesMax,
  type NodeReader,
} from '../folder-nodes.ts';
import type { EntryNode } from './object-node.ts';
import type { ListedObject } from './stored-object.ts';

const keptMs: Ms = 60_000;
const shardedAtOnce = 2;
/** A flat folder with fewer entries is simply read again. */
const comparedEntriesMin = 64;
const changesMax = 2000;

/** A text whose order in JavaScript is that of the name's UTF-8 bytes. */
export function orderKeyOf(name: string): string {
  // UTF-16 puts the surrogates before U+E000, and UTF-8 puts their characters after U+FFFF.
  return name.replace(/[\ud800-\uffff]/g, (unit) => {
    const code = unit.charCodeAt(0);
    return String.fromCharCode(code < 0xe000 ? code + 0x2000 : code - 0x800);
  });
}

export interface OrderedEntry {
  readonly order: string;
  readonly entry: CompactEntry;
  /** What a listing has read of this file, so that the next one need not read it. */
  facts: Omit<ListedObject, 'key'> | null;
  /** The same for a folder, whose block may have thousands of links. */
  folder: EntryNode | null;
}

/** All entries of a folder from `from` up to the last of `entries`. */
interface Window {
  readonly from: string;
  readonly entries: readonly OrderedEntry[];
  readonly isLast: boolean;
  /** Some links of the folder, by which a later version finds it. None if it can't be updated. */
  readonly marks: readonly WalkKey[];
}

const unread = (order: string, entry: CompactEntry): OrderedEntry => ({
  order,
  entry,
  facts: null,
  folder: null,
});

const linksOf = ({ isShard, shards, entries }: FolderNode): readonly WalkKey[] =>
  isShard ? shards : entries.length < comparedEntriesMin ? [] : entries.map(({ cid }) => cid);

const marksOf = (folder: FolderNode): readonly WalkKey[] =>
  linksOf(folder).filter((_link, at) => folder.isShard || at % comparedEntriesMin === 0);

const hasNameTwice = (entries: readonly OrderedEntry[]): boolean =>
  entries.some(({ order }, at) => order === entries[at + 1]?.order);

const byOrder = (a: OrderedEntry, b: OrderedEntry): number =>
  a.order < b.order ? -1 : Number(a.order > b.order);

/** The place of the first entry that is not before `from`. */
const placeOf = (entries: readonly OrderedEntry[], from: string): number =>
  firstNotBefore(entries, ({ order }) => order < from);

/** Returns null if a scan is better, or if a name would occur twice. */
function withDifference(old: Window, { removed, added }: FolderDifference): OrderedEntry[] | null {
  if (removed.length + added.length > Math.min(changesMax, old.entries.length)) return null;
  // A running listing may still read the old window.
  const entries = old.entries.slice();
  for (const { name } of removed) entries.splice(placeOf(entries, orderKeyOf(name)), 1);
  for (const entry of added) {
    const order = orderKeyOf(entry.name);
    const at = placeOf(entries, order);
    if (entries[at]?.order === order) return null;
    entries.splice(at, 0, unread(order, entry));
  }
  return entries;
}

export interface KeyOrder {
  /** The entries whose order key is not before `from`, in pages that are not empty. */
  pagesFrom(
    reader: NodeReader,
    folder: WalkKey,
    from: string,
    pageEntries: number,
  ): AsyncGenerator<readonly OrderedEntry[]>;
}

/** A window has at most `windowMax` entries. A larger folder is scanned once for each window. */
export function createKeyOrder(windowMax = folderEntriesMax): KeyOrder {
  const windows = new LRUCache<WalkKey, Window>({
    max: 256,
    maxSize: windowMax + 1,
    sizeCalculation: ({ entries }) => entries.length + 1,
    ttl: keptMs,
    updateAgeOnGet: true,
    ttlAutopurge: true,
  });
  const turns = createSemaphore(shardedAtOnce);

  async function scan(reader: NodeReader, folder: FolderNode, wanted: string): Promise<Window> {
    let entries: OrderedEntry[] = [];
    let from = '';
    let end: string | undefined;
    for await (const page of reader.pagesOf(folder))
      for (const entry of page) {
        const order = orderKeyOf(entry.name);
        if (order < from || (end !== undefined && order >= end)) continue;
        if (entries.push(unread(order, entry)) <= windowMax) continue;
        from = wanted;
        entries = entries.filter((one) => one.order >= wanted).sort(byOrder);
        end = entries.splice(Math.ceil(windowMax / 2))[0]?.order ?? end;
      }
    entries.sort(byOrder);
    const isLast = end === undefined;
    const isUpdatable = from === '' && isLast && !hasNameTwice(entries);
    return { from, entries, isLast, marks: isUpdatable ? marksOf(folder) : [] };
  }

  /** Takes over the window of a folder that shares a link with this one. */
  async function update(reader: NodeReader, folder: FolderNode): Promise<Window | null> {
    const links = new Set(linksOf(folder));
    if (links.size === 0) return null;
    for (const [key, old] of windows.entries()) {
      if (!old.marks.some((mark) => links.has(mark))) continue;
      const difference = await compareFolders(reader, key, folder);
      const entries = difference && withDifference(old, difference);
      if (entries === null || entries.length > windowMax) return null;
      windows.delete(key);
      return { ...old, entries, marks: marksOf(folder) };
    }
    return null;
  }

  function keptFor(key: WalkKey, from: string): Window | undefined {
    const window = windows.get(key);
    if (window === undefined || from < window.from) return undefined;
    return window.isLast || from <= (window.entries.at(-1)?.order ?? '') ? window : undefined;
  }

  async function read(reader: NodeReader, key: WalkKey, from: string): Promise<Window> {
    const [folder] = (await Array.fromAsync(reader.nodesOf([key]))).flat();
    if (folder === undefined) return { from: '', entries: [], isLast: true, marks: [] };
    const scanOnce = async (): Promise<Window> => {
      const window =
        keptFor(key, from) ?? (await update(reader, folder)) ?? (await scan(reader, folder, from));
      windows.set(key, window);
      return window;
    };
    return folder.isShard ? turns.run(scanOnce) : scanOnce();
  }

  return {
    async *pagesFrom(reader, folder, first, pageEntries) {
      for (let from = first; ;) {
        const { entries, isLast } = keptFor(folder, from) ?? (await read(reader, folder, from));
        for (let at = placeOf(entries, from); at < entries.length; at += pageEntries)
          yield entries.slice(at, at + pageEntries);
        const last = entries.at(-1);
        if (isLast || last === undefined) return;
        from = `${last.order}\0`;
      }
    },
  };
}
