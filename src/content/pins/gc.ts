/**
 * Garbage collection of blocks. A block is deleted only if no pin lists it, no pin or add in
 * progress holds it, and nothing is writing it. Its row is deleted first, so a crash leaves an
 * untrusted file, never a row without a file. Files without a row are deleted too. Those unknown to
 * a new or outdated table were indexed at startup (orphan-blocks.ts). Finding them takes a scan of
 * all files, so it is done after a start and once a day. Other collections search only the table.
 *
 * An unfinished pin holds only the blocks that it has visited, yet the rest may be stored here, for
 * example if the pin was removed and added again. A collection therefore first holds the blocks of
 * unfinished pins. Other nodes may be collecting the same content at the same time.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { base32upper } from 'multiformats/bases/base32';
import { CID } from 'multiformats/cid';
import { decode as decodeMultihash } from 'multiformats/hashes/digest';
import type { CidText } from '../../base/brand.ts';
import type { LooseRoots } from '../api.ts';
import { type BlockKey, cidText, codecs, wantedCid } from '../formats/cid-text.ts';
import { holdPart } from '../formats/dag.ts';
import type { BlockStore } from '../stores/block-store.ts';
import type { BlockFiles } from '../stores/embedded/block-files.ts';
import type { PinTable } from './pin-table.ts';

const batchMax = 256;
const pageLimit = 1000;
/** A little less than a day, so that each daily collection scans the files. */
const filesEveryMs = 23 * 3_600_000;

export interface Collected {
  readonly blocks: number;
  readonly bytes: number;
}

export interface GarbageDeps {
  readonly table: PinTable;
  readonly store: BlockStore;
  readonly files: Pick<BlockFiles, 'keys'>;
  /** Ends the walks of a collection. */
  readonly signal?: AbortSignal;
}

export interface Collector {
  /** Protects pins that were just added or removed from a collection in progress. */
  arrived(cids: readonly CidText[]): void;
  /** Runs a collection that keeps the DAGs of `spared`. `holder` must be unused. */
  collect(holder: number, spared: readonly CidText[]): Promise<Collected>;
  looseRoots(after: number): LooseRoots;
}

export function createCollector(deps: GarbageDeps): Collector {
  const { table, store } = deps;
  /** Pins that changed during the current collection; null: none is running. */
  let changedPins: CidText[] | null = null;

  let filesDueMs = -Infinity;

  async function* unreferenced(): AsyncGenerator<BlockKey> {
    for (let after: number | null = 0; after !== null; await nextTurn()) {
      const page = table.unreferenced(after);
      yield* page.keys;
      after = page.next;
    }
  }

  async function holdAll(cids: readonly CidText[], holder: number): Promise<void> {
    for (const cid of cids) {
      const root = wantedCid(cid);
      if (root !== null) await holdPart(root, store, holder, deps.signal);
    }
  }

  return {
    looseRoots: (after) => {
      const { keys, next } = table.unreferenced(after);
      const hashes = keys.map((key) => decodeMultihash(base32upper.decode(key)));
      const cids = hashes.flatMap((hash) => [...codecs].map((code) => CID.createV1(code, hash)));
      return { cids: cids.map(cidText), next };
    },
    arrived: (cids) => {
      // There may be too many for the arguments of one call.
      for (const cid of cids) changedPins?.push(cid);
    },
    collect: async (holder, spared) => {
      const come: CidText[] = [...spared];
      changedPins = come;
      try {
        for (let after: CidText | null = null; ; ) {
          const page: CidText[] = table.unfinished(after, pageLimit);
          await holdAll(page, holder);
          await nextTurn();
          after = page.at(-1) ?? null;
          if (after === null) break;
        }
        const scansFiles = performance.now() >= filesDueMs;
        const files = scansFiles ? deps.files : { keys: unreferenced };
        const collected = await collectGarbage({ table, store, files }, async () => {
          while (come.length > 0) await holdAll(come.splice(0), holder);
        });
        if (scansFiles) filesDueMs = performance.now() + filesEveryMs;
        return collected;
      } catch (thrown) {
        filesDueMs = -Infinity; // a removal may have left blocks that the table no longer lists
        throw thrown;
      } finally {
        changedPins = null;
        store.release(holder);
      }
    },
  };
}

/** `before`: called before each batch is removed. */
export async function collectGarbage(
  { table, store, files }: GarbageDeps,
  before: () => Promise<void> = async () => undefined,
): Promise<Collected> {
  let blocks = 0;
  let bytes = 0;
  const isGarbage = (key: BlockKey): boolean => !store.busy(key) && !table.refers(key);

  async function removeBatch(batch: readonly BlockKey[]): Promise<void> {
    await before();
    // A pin may have claimed a block since the folder scan, so check again.
    const keys = batch.filter(isGarbage);
    for (const key of keys) bytes += store.bytesOf(key) ?? 0;
    blocks += keys.length;
    await store.remove(keys);
  }

  let batch: BlockKey[] = [];
  for await (const key of files.keys()) {
    if (!isGarbage(key)) continue;
    batch.push(key);
    if (batch.length < batchMax) continue;
    await removeBatch(batch);
    batch = [];
  }
  await removeBatch(batch);
  return { blocks, bytes };
}

/** Deletes the blocks that only this holder needs, so a refused add leaves nothing behind. */
export async function discardHolder(
  { table, store }: Pick<GarbageDeps, 'table' | 'store'>,
  holder: number,
): Promise<void> {
  await store.settle(holder);
  const keys = table.heldOnlyBy(holder);
  store.release(holder);
  for (let from = 0; from < keys.length; from += batchMax) {
    const batch = keys.slice(from, from + batchMax);
    await store.remove(batch.filter((key) => !store.busy(key) && !table.refers(key)));
  }
}
