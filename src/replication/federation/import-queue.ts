/**
 * New pins on their way into ipfs-cluster. The blocks of one may take hours, so a round waits a
 * moment for it and goes on with the others; it ends by itself. They take turns in the order of
 * their CIDs, round and round: those whose blocks never come must not keep out the rest.
 */
import type { Ms } from '../../base/brand.ts';
import { pause } from '../../system/deadline.ts';

const atOnceMax = 8;
const waitMsMax: Ms = 2000;

export interface ImportQueue {
  /** Whether this one may begin now; asked in the order of CIDs. */
  isDue(cid: string): boolean;
  /** Resolves when it has ended, or after a moment; the work tells of its failure itself. */
  begin(cid: string, work: () => Promise<void>): Promise<void>;
  /** A round has gone through the new ones, or only through the first of them. */
  passed(isWhole: boolean): void;
  /** Resolves when none is under way any more. */
  ended(): Promise<unknown>;
}

export function createImportQueue(): ImportQueue {
  const underWay = new Map<string, Promise<void>>();
  /** The last one that began in this pass. */
  let last = '';
  /** One had to wait for want of room: the next pass goes on with it. */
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
