/**
 * Garbage collection of blocks. A block is deleted only if the table has its row, no pin needs it,
 * no pin or add in progress holds it, nothing is writing it, and the table has just passed its
 * check. The row is deleted first, so a crash leaves an orphan, never a row without a block.
 * Finding orphans takes a scan of all files (orphan-blocks.ts), so it is done after a start and
 * once a day.
 *
 * An unfinished pin holds only the blocks that it has visited, yet the rest may be stored here, for
 * example if the pin was removed and added again. A collection therefore first holds the blocks of
 * unfinished pins. Other nodes may be collecting the same content at the same time. It need not
 * hold what other pins need, because it leaves alone the blocks that become loose while it runs.
 *
 * The same rule spares a removed pin that was complete, without a walk: none of its blocks was
 * loose before its removal, so the collection leaves alone all that have become loose since.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { base32upper } from 'multiformats/bases/base32';
import { CID } from 'multiformats/cid';
import { decode as decodeMultihash } from 'multiformats/hashes/digest';
import type { CidText, Ms } from '#base/brand.ts';
import type { AgentError } from '#base/error.ts';
import { pagesAfter } from '#base/system/pages.ts';
import type { BlockCount, LooseRoots } from '../api.ts';
import { type BlockKey, cidText, codecs, wantedCid } from '../ipld/cid-text.ts';
import type { BlockLinks } from '../stores/block-links.ts';
import type { BlockStore } from '../stores/block-store.ts';
import type { BlockFiles } from '../stores/embedded/block-files.ts';
import { storeError } from '../stores/store-error.ts';
import { holdPart } from './hold-part.ts';
import { indexOrphans } from './orphan-blocks.ts';
import type { PinRow, PinTable } from './pin-table.ts';

const batchMax = 256;
const pageLimit = 1000;
/** A little less than a day, so that each daily collection scans the files. */
const filesEveryMs = 23 * 3_600_000;

export interface GarbageDeps {
  readonly table: PinTable;
  readonly store: BlockStore;
}

export interface CollectorDeps extends GarbageDeps {
  readonly links: BlockLinks;
  readonly files: Pick<BlockFiles, 'keys'>;
  /** Returns an unused GC lease. */
  readonly newGcLease: () => number;
  /** Ends the walks of a collection. */
  readonly signal?: AbortSignal;
}

export interface Collector {
  /** Protects pins that were just added or damaged from a collection in progress. */
  arrived(cids: readonly CidText[]): void;
  /** Protects a pin that is about to be removed from a collection in progress. */
  leaving(pin: Pick<PinRow, 'id' | 'cid'>): void;
  /** Keeps the DAGs of `spared`, and may keep what was removed after the first of them. */
  collect(spared: readonly CidText[]): Promise<BlockCount>;
  /** The first page waits until the orphans have their rows. */
  looseRoots(after: number): Promise<LooseRoots>;
}

/** The CIDs that may name a block. A file with any other name than a multihash has none. */
function cidsOf(key: BlockKey): CidText[] {
  try {
    const hash = decodeMultihash(base32upper.decode(key));
    return [...codecs].map((code) => cidText(CID.createV1(code, hash)));
  } catch {
    return [];
  }
}

export function createCollector(deps: CollectorDeps): Collector {
  const { table, store, links } = deps;
  /** Pins that changed during the current collection; null: none is running. */
  let changedPins: CidText[] | null = null;
  /** The tag at the removal of each complete pin, oldest first, while it may be spared. */
  const removalTags = new Map<CidText, number>();
  /** The last scan for orphans; null if there was none, or if it or a removal has failed. */
  let scan: { readonly ended: Promise<void>; readonly begunMs: Ms } | null = null;

  async function scanFiles(): Promise<void> {
    const gcLease = deps.newGcLease();
    try {
      await indexOrphans(deps, gcLease);
    } catch (thrown) {
      scan = null;
      throw thrown;
    } finally {
      store.endGcLease(gcLease);
    }
  }

  function scanned(ageMsMax: Ms): Promise<void> {
    if (scan === null || performance.now() - scan.begunMs > ageMsMax)
      scan = { ended: scanFiles(), begunMs: performance.now() };
    return scan.ended;
  }

  async function holdAll(cids: readonly CidText[], gcLease: number): Promise<void> {
    for (const cid of cids) {
      const root = wantedCid(cid);
      if (root !== null) await holdPart(deps, root, gcLease, deps.signal);
    }
  }

  function leaving({ id, cid }: Pick<PinRow, 'id' | 'cid'>): void {
    removalTags.delete(cid);
    if (table.linkedRoot(id) === null) changedPins?.push(cid);
    else removalTags.set(cid, links.newTag());
  }

  /** The oldest tag of a pin that is spared or was removed after `begun`. Forgets earlier tags. */
  function firstTagKept(spared: ReadonlySet<CidText>, begun: number): number {
    for (const [cid, tag] of removalTags) {
      if (tag > begun || spared.has(cid)) return tag;
      removalTags.delete(cid);
    }
    return links.newTag();
  }

  async function collect(spared: readonly CidText[]): Promise<BlockCount> {
    const gcLease = deps.newGcLease();
    const toHold = spared.filter((cid) => !removalTags.has(cid));
    changedPins = toHold;
    const begun = links.tag();
    try {
      await links.released();
      const since = firstTagKept(new Set(spared), begun);
      await scanned(Infinity);
      for (const page of pagesAfter<CidText>((after) => table.unfinished(after, pageLimit))) {
        await holdAll(page, gcLease);
        await nextTurn();
      }
      const before = async (): Promise<void> => {
        while (toHold.length > 0) await holdAll(toHold.splice(0), gcLease);
      };
      return await collectGarbage(deps, { before, since });
    } catch (thrown) {
      scan = null; // a removal may have left blocks that the table no longer lists
      throw thrown;
    } finally {
      changedPins = null;
      store.endGcLease(gcLease);
    }
  }

  return {
    looseRoots: async (after) => {
      // Only here does a scan become due, so that the caller sees every orphan before it goes.
      if (after === 0) await Promise.all([scanned(filesEveryMs), links.released()]);
      const { keys, next } = table.unreferenced(after);
      return { cids: keys.flatMap(cidsOf), next };
    },
    arrived: (cids) => {
      // There may be too many for the arguments of one call.
      for (const cid of cids) changedPins?.push(cid);
    },
    leaving,
    collect,
  };
}

/** Deletes the candidates that are still garbage (decision 37). `before` may hold some. */
async function removeGarbage(
  { table, store }: GarbageDeps,
  candidates: readonly BlockKey[],
  before: () => Promise<void> = async () => undefined,
  since?: number,
): Promise<BlockCount> {
  await store.checked();
  await before();
  // A pin may have claimed a block since it was listed, so ask again.
  const keys = candidates.filter((key) => !store.busy(key) && table.isGarbage(key, since));
  const bytes = keys.reduce((sum, key) => sum + (store.bytesOf(key) ?? 0), 0);
  await store.remove(keys);
  return { blocks: keys.length, bytes };
}

/** `before`: called before each batch is removed. `since`: see `PinTable.unreferenced`. */
export async function collectGarbage(
  deps: GarbageDeps,
  { before, since }: { readonly before?: () => Promise<void>; readonly since?: number } = {},
): Promise<BlockCount> {
  let blocks = 0;
  let bytes = 0;
  let full: AgentError | null = null;
  for (let after: number | null = 0; after !== null; await nextTurn()) {
    const { keys, next } = deps.table.unreferenced(after, since);
    after = next;
    if (keys.length === 0) continue;
    try {
      const removed = await removeGarbage(deps, keys, before, since);
      blocks += removed.blocks;
      bytes += removed.bytes;
    } catch (thrown) {
      // Removing rows needs room, which removing the files of a later batch makes.
      const error = storeError(thrown);
      if (error.code !== 'disk-full') throw error;
      full = error;
    }
  }
  if (full !== null) throw full;
  return { blocks, bytes };
}

/** Deletes the blocks that only this GC lease needs, so a refused add leaves nothing behind. */
export async function discardGcLease(deps: GarbageDeps, gcLease: number): Promise<void> {
  await deps.store.settle(gcLease);
  const keys = deps.table.heldOnlyBy(gcLease);
  deps.store.endGcLease(gcLease);
  for (let from = 0; from < keys.length; from += batchMax)
    await removeGarbage(deps, keys.slice(from, from + batchMax));
}
