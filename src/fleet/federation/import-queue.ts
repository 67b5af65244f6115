/**
 * Tracks the new pins whose blocks are being imported for ipfs-cluster. An import may take hours,
 * so a round waits briefly for it and then moves on while it continues. Pins start round-robin in
 * CID order, so that those whose blocks never arrive can't starve the rest.
 */
import type { Ms } from '#base/brand.ts';
import { pause } from '#base/system/deadline.ts';

const atOnceMax = 8;
const waitMsMax: Ms = 2000;

export interface ImportQueue {
  /** Whether this import may begin now. Call it in CID order. */
  isDue(cid: string): boolean;
  /** Resolves when the work ends or after a short wait. The work reports its own failure. */
  begin(cid: string, work: () => Promise<void>): Promise<void>;
  /** A round has gone through all new pins (`isWhole`), or only the first of them. */
  passed(isWhole: boolean): void;
  /** Resolves when none is under way any more. */
  ended(): Promise<unknown>;
}

export function createImportQueue(): ImportQueue {
  const underWay = new Map<string, Promise<void>>();
  /** The last one that began in this pass. */
  let last = '';
  /** A pin found no free slot, so the next pass continues with it. */
  let leftOut = false;

  return {
    isDue: (cid) => {
      if (cid <= last || underWay.has(cid)) return false;
      if (underWay.size >= atOnceMax) leftOut = true;
      return !leftOut;
    },
    begin: async (cid, work) => {
      last = cid;
      const over = new AbortController();
      const done = work().finally(() => {
        underWay.delete(cid);
        over.abort();
      });
      underWay.set(cid, done);
      await pause(waitMsMax, over.signal);
    },
    passed: (isWhole) => {
      if (isWhole && !leftOut) last = '';
      leftOut = false;
    },
    ended: () => Promise.all(underWay.values()),
  };
}
