/** Finds damage that the store could not repair so far, for the node's health and its incident. */
import type { BlockKey } from '../formats/cid-text.ts';
import type { BlockStore } from '../stores/block-store.ts';
import type { PinTable } from './pin-table.ts';
import type { VerifiedBlocks } from './verified-blocks.ts';

export interface UnrepairedDeps {
  readonly table: Pick<PinTable, 'anyLostBlock'>;
  readonly store: Pick<BlockStore, 'placeOf'>;
  readonly verifiedBlocks: Pick<VerifiedBlocks, 'anyDefect' | 'damageCount'>;
  /** The former locations of the blocks that were missing at startup. */
  readonly places: ReadonlyMap<BlockKey, string>;
}

/** The returned function describes one block that a pin needs and the store lacks, or is null. */
export function createUnrepaired(deps: UnrepairedDeps): () => string | null {
  const { table, store, verifiedBlocks, places } = deps;
  /** The count of damage when nothing was found. Until it changes, the table is not searched. */
  let cleanAt: number | null = null;

  function findLost(): string | null {
    const key = table.anyLostBlock();
    return key === null ? null : `${places.get(key) ?? store.placeOf(key)} is missing`;
  }

  return () => {
    if (cleanAt === verifiedBlocks.damageCount()) return null;
    const found = verifiedBlocks.anyDefect() ?? findLost();
    if (found === null) cleanAt = verifiedBlocks.damageCount();
    return found;
  };
}
