/**
 * Counts the pins that ipfs-cluster has never had, as far as the mirror's scan has seen them. The
 * sizes of the two pinsets can't tell that, because entries without a pin here hide as many.
 */
import type { CidText } from '#base/brand.ts';

const countedMax = 100_000;

export function createUnsentPins() {
  let current = new Set<CidText>();
  /** Those of the previous scan that the current one has not reached. */
  let earlier = new Set<CidText>();

  return {
    size: (): number => current.size + earlier.size,
    add: (cid: CidText): void => {
      earlier.delete(cid);
      if (current.size < countedMax) current.add(cid);
    },
    drop: (cid: CidText): void => {
      current.delete(cid);
      earlier.delete(cid);
    },
    /** A pin that a whole scan has not met is gone. */
    endScan: (): void => {
      earlier = current;
      current = new Set();
    },
    clear: (): void => {
      current.clear();
      earlier.clear();
    },
  };
}
