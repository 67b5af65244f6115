/**
 * Stores and pins files of one block in batches. The files that are waiting share one write and one
 * sync of their blocks, and one transaction of the table. Only new content in the embedded store
 * takes this way. Anything else, and whatever fails here, is left to the caller's usual way, which
 * reports the cause.
 */

import type { CidText } from '#base/brand.ts';
import { createBatcher, type Waiting } from '#base/system/batcher.ts';
import type { PinStatus } from '../api.ts';
import { type BlockKey, blockKey, rawCode, wantedCid } from '../ipld/cid-text.ts';
import type { BlockStore } from '../stores/block-store.ts';
import type { StoreWatch } from '../stores/embedded/store-watch.ts';
import type { LeaseTable } from './lease-table.ts';
import type { PinTable } from './pin-table.ts';
import type { PushedBlocks } from './pushed-blocks.ts';
import type { VerifiedBlocks } from './verified-blocks.ts';

/** The bytes match the key. */
export interface SmallPin {
  readonly cid: CidText;
  readonly key: BlockKey;
  readonly bytes: Uint8Array;
  /** The catalog has no pin of it yet, so its copy gets a lease. */
  readonly awaitsEntry?: boolean;
}

export interface SmallPins {
  /** Resolves to false if the caller has to pin the file. Never rejects. */
  pin(file: SmallPin): Promise<boolean>;
  /** Pins those of the CIDs that were pushed as small files. Never rejects. */
  pinPushed(cids: readonly CidText[]): Promise<void>;
  /** The running attempt to pin this CID, if there is one. */
  underWay(cid: CidText): Promise<boolean> | undefined;
}

export interface SmallPinsDeps {
  readonly store: BlockStore;
  readonly verifiedBlocks: VerifiedBlocks;
  readonly table: PinTable;
  readonly leases: Pick<LeaseTable, 'putForAdds'>;
  readonly pushed: Pick<PushedBlocks, 'smallFile' | 'takeSmallFile'>;
  readonly watch: Pick<StoreWatch, 'checkOpenFiles'>;
  readonly isEmbedded: boolean;
  readonly newGcLease: () => number;
  readonly discard: (gcLease: number) => Promise<void>;
  readonly onPinChange: (status: PinStatus) => void;
}

export function createSmallPins(deps: SmallPinsDeps): SmallPins {
  const { store, table } = deps;
  const underWay = new Map<CidText, Promise<boolean>>();

  async function pinAll(files: readonly SmallPin[], gcLease: number): Promise<Set<CidText>> {
    await Promise.all(files.map(({ key, bytes }) => deps.verifiedBlocks.put(gcLease, key, bytes)));
    await store.flush(gcLease);
    deps.watch.checkOpenFiles();
    const added = files.flatMap(({ cid, awaitsEntry }) => (awaitsEntry ? cid : []));
    const pinned = table.pinBlocks(files, Date.now(), () => {
      if (added.length > 0) deps.leases.putForAdds(added);
    });
    store.endGcLease(gcLease);
    pinned.forEach(deps.onPinChange);
    return new Set(pinned.map(({ cid }) => cid));
  }

  async function run(batch: readonly Waiting<SmallPin, boolean>[]): Promise<void> {
    const gcLease = deps.newGcLease();
    // A block that the table knows may be damaged, or have pins that wait for it.
    const files = batch.flatMap(({ item }) => (store.isKnown(item.key) ? [] : item));
    const pinned = await pinAll(files, gcLease).catch(async () => {
      await deps.discard(gcLease);
      return new Set<CidText>();
    });
    for (const { item, resolve } of batch) resolve(pinned.has(item.cid));
  }

  const enqueue = createBatcher({ run });

  async function pin(file: SmallPin): Promise<boolean> {
    if (!deps.isEmbedded || underWay.has(file.cid)) return false;
    const pinning = enqueue(file).catch(() => false);
    underWay.set(file.cid, pinning);
    const isPinned = await pinning;
    underWay.delete(file.cid);
    return isPinned;
  }

  async function pinIfPushed(cid: CidText): Promise<void> {
    const root = wantedCid(cid);
    if (root?.code !== rawCode) return;
    const key = blockKey(root);
    const bytes = deps.pushed.smallFile(key);
    if (bytes !== null && (await pin({ cid, key, bytes }))) deps.pushed.takeSmallFile(key);
  }

  return {
    pin,
    pinPushed: async (cids) => void (await Promise.all(cids.map(pinIfPushed))),
    underWay: (cid) => underWay.get(cid),
  };
}
