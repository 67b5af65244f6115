/**
 * The copies on this node that differ from its allocations: incomplete ones, and complete ones that
 * are not allocated here. The node reports these instead of everything that it holds.
 */
import type { CidText } from '#base/brand.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import { createSharedErrors } from '../machine/shared-errors.ts';

export interface Exceptions {
  get(cid: CidText): CopyStatus | undefined;
  all(): CopyStatus[];
  /** Returns false if the list is full and does not have this CID. */
  put(status: CopyStatus): boolean;
  remove(cid: CidText): void;
  /** Whether at least half of the list is free. */
  hasRoom(): boolean;
}

export function createExceptions(
  onChange: (cid: CidText, status: CopyStatus | null) => void,
  sizeMax: number,
): Exceptions {
  const listed = new Map<CidText, CopyStatus>();
  const shared = createSharedErrors();
  return {
    get: (cid) => listed.get(cid),
    all: () => [...listed.values()],
    put: (status) => {
      const { cid, state, attempts, bytesDone } = status;
      const old = listed.get(cid);
      if (old === undefined && listed.size >= sizeMax) return false;
      const kept = shared(status);
      listed.set(cid, kept);
      const isSame = old?.state === state && old.attempts === attempts;
      if (!isSame || old.bytesDone !== bytesDone || old.source !== status.source)
        onChange(cid, kept);
      return true;
    },
    remove: (cid) => {
      if (listed.delete(cid)) onChange(cid, null);
    },
    hasRoom: () => listed.size <= sizeMax / 2,
  };
}
