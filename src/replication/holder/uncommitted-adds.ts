/**
 * Protects the copies of local adds whose pins this node's catalog does not show yet. The same
 * content may have been removed or released earlier, and that must not delete the new copy, which
 * may be the only one. If an add's outcome is unknown, its copy is protected until the pin is seen.
 */
import { assert, present } from '#base/assert.ts';
import type { CidText, LogIndex } from '#base/brand.ts';
import type { AddEnd } from './api.ts';

export interface AddedCopies {
  begin(cid: CidText, isNew: boolean): void;
  end(cid: CidText, end: AddEnd): void;
  /**
   * Ends the protection of the copies whose adds the catalog reflects at this index, and returns
   * them. Must not be called while a drop relies on an earlier read of the catalog.
   */
  settle(appliedIndex: LogIndex): CidText[];
  isProtected(cid: CidText): boolean;
  /** Whether the copy exists only for pins that were refused. */
  isRefused(cid: CidText): boolean;
  /** The catalog has a pin of this content, or the copy is gone. */
  forget(cid: CidText): void;
}

interface Adds {
  running: number;
  /** The newest log entry that decided one of them. */
  index: LogIndex;
  /** The adds made the copy, and none of them may have been committed. */
  isRefused: boolean;
}

/** `keptMax` bounds the unknown and the refused copies. Beyond it the oldest are forgotten. */
export function createAddedCopies(keptMax: number): AddedCopies {
  const unsettled = new Map<CidText, Adds>();
  const unknown = new Set<CidText>();
  const refused = new Set<CidText>();

  function keep(kept: Set<CidText>, cid: CidText): void {
    kept.add(cid);
    const [oldest] = kept;
    if (kept.size > keptMax && oldest !== undefined) kept.delete(oldest);
  }

  return {
    begin: (cid, isNew) => {
      const wasRefused = refused.delete(cid);
      const adds = unsettled.get(cid) ?? { running: 0, index: 0, isRefused: isNew || wasRefused };
      adds.running += 1;
      unsettled.set(cid, adds);
    },
    end: (cid, end) => {
      const adds = present(unsettled.get(cid), `the add of ${cid}`);
      assert(adds.running > 0, `an add of ${cid} is running`);
      adds.running -= 1;
      adds.isRefused &&= end.type === 'refused';
      if (end.type === 'unknown') keep(unknown, cid);
      else adds.index = Math.max(adds.index, end.index);
    },
    settle: (appliedIndex) => {
      const settled: CidText[] = [];
      for (const [cid, { running, index, isRefused }] of unsettled) {
        if (running > 0 || index > appliedIndex) continue;
        unsettled.delete(cid);
        if (isRefused) keep(refused, cid);
        settled.push(cid);
      }
      return settled;
    },
    isProtected: (cid) => unsettled.has(cid) || unknown.has(cid),
    isRefused: (cid) => refused.has(cid),
    forget: (cid) => {
      unknown.delete(cid);
      refused.delete(cid);
    },
  };
}
