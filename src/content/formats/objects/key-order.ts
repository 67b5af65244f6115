/**
 * Gives the entries of a folder in the order of their names' UTF-8 bytes. A sharded folder is
 * stored in the order of hashes, so all of it is read, and a sorted window of it is kept for later
 * pages.
 */
import { LRUCache } from 'lru-cache';
import type { Ms } from '../../../base/brand.ts';
import { createSemaphore } from '../../../system/semaphore.ts';
import type { WalkKey } from '../dag-walk.ts';
import { type CompactEntry, folderEntriesMax, type NodeReader } from '../folder-nodes.ts';

const keptMs: Ms = 60_000;
const shardedAtOnce = 2;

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
}

/** All entries of a folder from `from` up to the last of `entries`. */
interface Window {
  readonly from: string;
  readonly entries: readonly OrderedEntry[];
  readonly isLast: boolean;
}

const byOrder = (a: OrderedEntry, b: OrderedEntry): number =>
  a.order < b.order ? -1 : Number(a.order > b.order);

/** The place of the first entry that is not before `from`. */
function placeOf(entries: readonly OrderedEntry[], from: string): number {
  let low = 0;
  for (let high = entries.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((entries[middle] as OrderedEntry).order < from) low = middle + 1;
    else high = middle;
  }
  return low;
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
    ttlAutopurge: true,
  });
  const turns = createSemaphore(shardedAtOnce);

  async function scan(pages: AsyncIterable<readonly CompactEntry[]>, wanted: string) {
    let entries: OrderedEntry[] = [];
    let from = '';
    let end: string | undefined;
    for await (const page of pages)
      for (const entry of page) {
        const order = orderKeyOf(entry.name);
        if (order < from || (end !== undefined && order >= end)) continue;
        if (entries.push({ order, entry }) <= windowMax) continue;
        from = wanted;
        entries = entries.filter((one) => one.order >= wanted).sort(byOrder);
        end = entries.splice(Math.ceil(windowMax / 2))[0]?.order ?? end;
      }
    return { from, entries: entries.sort(byOrder), isLast: end === undefined };
  }

  function keptFor(key: WalkKey, from: string): Window | undefined {
    const window = windows.get(key);
    if (window === undefined || from < window.from) return undefined;
    return window.isLast || from <= (window.entries.at(-1)?.order ?? '') ? window : undefined;
  }

  async function read(reader: NodeReader, key: WalkKey, from: string): Promise<Window> {
    const [folder] = (await Array.fromAsync(reader.nodesOf([key]))).flat();
    if (folder === undefined) return { from: '', entries: [], isLast: true };
    const scanOnce = async (): Promise<Window> => {
      const window = keptFor(key, from) ?? (await scan(reader.pagesOf(folder), from));
      windows.set(key, window);
      return window;
    };
    return folder.isShard ? turns.run(scanOnce) : scanOnce();
  }

  return {
    async *pagesFrom(reader, folder, first, pageEntries) {
      for (let from = first; ; ) {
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
