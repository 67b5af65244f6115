/**
 * The copies on this node that differ from its allocations: incomplete ones, and complete ones that
 * are not allocated here. The node reports these instead of everything that it holds.
 */
import type { CidText } from '../../base/brand.ts';
import type { PinStatus } from '../../content/api.ts';

/** A node with more exceptions than this cannot vouch for its other copies. */
const exceptionsMax = 30_000;

export interface Exceptions {
  get(cid: CidText): PinStatus | undefined;
  all(): PinStatus[];
  /** Returns false if the list is full and does not have this CID. */
  put(status: PinStatus): boolean;
  remove(cid: CidText): void;
  /** Whether at least half of the list is free. */
  hasRoom(): boolean;
}

export function createExceptions(
  onChange: (cid: CidText, status: PinStatus | null) => void,
  sizeMax = exceptionsMax,
): Exceptions {
  const listed = new Map<CidText, PinStatus>();
  return {
    get: (cid) => listed.get(cid),
    all: () => [...listed.values()],
    put: (status) => {
      const { cid, state, attempts, bytesDone } = status;
      const old = listed.get(cid);
      if (old === undefined && listed.size >= sizeMax) return false;
      listed.set(cid, status);
      const isSame = old?.state === state && old.attempts === attempts;
      if (!isSame || old.bytesDone !== bytesDone) onChange(cid, status);
      return true;
    },
    remove: (cid) => {
      if (listed.delete(cid)) onChange(cid, null);
    },
    hasRoom: () => listed.size <= sizeMax / 2,
  };
}
