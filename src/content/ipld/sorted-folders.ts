/**
 * Pages a folder by name or size. A sharded folder is stored in the order of hashes, so its first
 * page needs all entries. The sorted list is kept for the pages that follow.
 */
import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { byNameKey } from '#base/name-order.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { FolderOrder, SortedPage } from '../api.ts';
import { cidText } from './cid-text.ts';
import { cidOfWalkKey, type WalkKey, walkKey } from './dag-walk.ts';
import {
  type CompactEntry,
  createKeptNodes,
  createNodeReader,
  type FolderNode,
  folderEntriesMax,
  type NodeReader,
  type NodeSource,
} from './folder-nodes.ts';
import { createPace } from './pace.ts';

/** The cached folders are dropped after this time without a listing. */
const idleMs: Ms = 600_000;
const shardedAtOnce = 2;
/** To sort by size, this many blocks are read for the exact sizes of files. */
const exactSizesMax = 2000;
/** Limits on the distinct folders below one that is measured. */
const measuredEntriesMax = 1_000_000;
const depthMax = 256;

interface Sorted {
  slice(start: number, end: number): CompactEntry[];
  readonly total: number;
  /** The bytes of files at or below the entries that are not raw blocks, if they were read. */
  readonly sizes: ReadonlyMap<WalkKey, number>;
  readonly bytes: number;
}

const unsizedOf = (entries: readonly CompactEntry[]): WalkKey[] => [
  ...new Set(entries.filter(({ isSized }) => !isSized).map(({ cid }) => cid)),
];

const sizeIn = (sizes: Sorted['sizes'], { cid, isSized, linkBytes = 0 }: CompactEntry): number =>
  isSized ? linkBytes : (sizes.get(cid) ?? linkBytes);

const sumOf = (sizes: Sorted['sizes'], entries: readonly CompactEntry[]): number =>
  entries.reduce((sum, entry) => sum + sizeIn(sizes, entry), 0);

async function* unsizedNodes(
  reader: NodeReader,
  keys: readonly WalkKey[],
): AsyncGenerator<[WalkKey, FolderNode]> {
  let at = 0;
  for await (const nodes of reader.nodesOf(keys))
    for (const node of nodes) {
      yield [keys[at] as WalkKey, node];
      at += 1;
    }
}

async function fileSizes(reader: NodeReader, entries: readonly CompactEntry[]) {
  const sizes = new Map<WalkKey, number>();
  const keys = unsizedOf(entries);
  if (keys.length > exactSizesMax) return sizes;
  for await (const [key, { fileBytes }] of unsizedNodes(reader, keys))
    if (fileBytes !== null) sizes.set(key, fileBytes);
  return sizes;
}

/** A folder that occurs many times is read once. */
async function sizesBelow(reader: NodeReader, top: readonly CompactEntry[]) {
  const sizes = new Map<WalkKey, number>();
  let count = 0;

  async function measure(entries: readonly CompactEntry[], depth: number): Promise<number> {
    count += entries.length;
    if (count > measuredEntriesMax || depth > depthMax)
      throw new AgentError(
        'too-large',
        `a folder is measured up to ${measuredEntriesMax} entries and ${depthMax} levels`,
      );
    const keys = unsizedOf(entries).filter((key) => !sizes.has(key));
    for await (const [key, node] of unsizedNodes(reader, keys))
      if (!sizes.has(key))
        sizes.set(key, node.fileBytes ?? (await measure(await reader.entriesOf(node), depth + 1)));
    return sumOf(sizes, entries);
  }

  if ((await measure(top, 0)) > Number.MAX_SAFE_INTEGER)
    throw new AgentError('too-large', 'the files of the folder have more than 2^53 bytes');
  return new Map(unsizedOf(top).map((key) => [key, sizes.get(key) ?? 0]));
}

/** A first page takes one pass over the items. All are sorted once a later page is asked for. */
function slicesOf<T>(items: T[], compare: (a: T, b: T) => number) {
  let isSorted = false;
  return (start: number, end: number): T[] => {
    if (start === 0 && !isSorted) return firstOf(items, end, compare);
    if (!isSorted) items.sort(compare);
    isSorted = true;
    return items.slice(start, end);
  };
}

function firstOf<T>(items: readonly T[], count: number, compare: (a: T, b: T) => number): T[] {
  const first: T[] = [];
  let last: T | undefined;
  for (const item of items) {
    if (last !== undefined && compare(item, last) >= 0) continue;
    if (first.push(item) < 2 * count) continue;
    first.sort(compare).length = count;
    last = first.at(-1);
  }
  return first.sort(compare).slice(0, count);
}

const foldedCase = (text: string): string => text.normalize().toLowerCase();

async function sort(reader: NodeReader, folder: FolderNode, order: FolderOrder): Promise<Sorted> {
  const all = await reader.entriesOf(folder);
  const wanted = foldedCase(order.contains ?? '');
  const entries = wanted ? all.filter(({ name }) => foldedCase(name).includes(wanted)) : all;
  const sign = order.descending ? -1 : 1;
  if (order.sort === 'name') {
    const slice = slicesOf(entries, (a, b) => sign * byNameKey(a, b));
    return { slice, total: entries.length, sizes: new Map(), bytes: 0 };
  }
  const sizes = await (order.sort === 'usage' ? sizesBelow : fileSizes)(reader, entries);
  // Entries of one size are in the order of their names in both directions.
  const slice = slicesOf(
    entries,
    (a, b) => sign * (sizeIn(sizes, a) - sizeIn(sizes, b)) || byNameKey(a, b),
  );
  return { slice, total: entries.length, sizes, bytes: sumOf(sizes, entries) };
}

function pageOf({ slice, total, sizes, bytes }: Sorted, order: FolderOrder): SortedPage {
  const isUsage = order.sort === 'usage';
  return {
    entries: slice(order.offset, order.offset + order.limit).map((entry) => ({
      name: entry.name,
      cid: cidText(cidOfWalkKey(entry.cid)),
      bytes: isUsage ? sizeIn(sizes, entry) : entry.linkBytes,
    })),
    total,
    bytes: isUsage ? bytes : null,
  };
}

export interface SortedFolders {
  /** Throws `too-large`, and `bad-request` if it is no valid folder. */
  page(
    folder: CID,
    order: FolderOrder,
    source: NodeSource,
    signal: AbortSignal,
  ): Promise<SortedPage>;
  /** A reader that shares the decoded blocks with `page`. */
  readerOf(source: NodeSource, signal: AbortSignal): NodeReader;
  forget(): void;
}

export function createSortedFolders(): SortedFolders {
  const nodes = createKeptNodes();
  const lists = new LRUCache<string, Sorted>({
    max: 64,
    maxSize: folderEntriesMax + 1,
    sizeCalculation: ({ total }) => total + 1,
  });
  const turns = createSemaphore(shardedAtOnce);
  let idle: NodeJS.Timeout | undefined;

  function forget(): void {
    clearTimeout(idle);
    nodes.clear();
    lists.clear();
  }

  function forgetLater(): void {
    clearTimeout(idle);
    idle = setTimeout(forget, idleMs).unref();
  }

  const readerOf: SortedFolders['readerOf'] = (source, signal) => {
    forgetLater();
    return createNodeReader(nodes, source, createPace(signal));
  };

  const page: SortedFolders['page'] = async (cid, order, source, signal) => {
    const reader = readerOf(source, signal);
    const key = JSON.stringify([order.sort, order.descending, order.contains, walkKey(cid)]);

    async function sortOnce(folder: FolderNode): Promise<Sorted> {
      const sorted = lists.get(key) ?? (await sort(reader, folder, order));
      lists.set(key, sorted);
      return sorted;
    }

    try {
      const folder = (await Array.fromAsync(reader.nodesOf([walkKey(cid)]))).flat()[0];
      if (folder?.fileBytes !== null) throw new AgentError('bad-request', `${cid} is no folder`);
      const isQuick = lists.has(key) || (!folder.isShard && order.sort !== 'usage');
      const sorting = isQuick ? sortOnce(folder) : turns.run(() => sortOnce(folder), signal);
      return pageOf(await sorting, order);
    } finally {
      forgetLater();
    }
  };

  return { page, readerOf, forget };
}
