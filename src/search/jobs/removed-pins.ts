/**
 * Finds removed pins that still have derived rows. A leader follows the tombstones from the start
 * of its term. For earlier removals it walks the indexed pins once, a page in each round.
 */
import type { CidText, LogIndex } from '../../base/brand.ts';
import { cidIn } from '../plan/rows.ts';
import type { RowReader } from './row-reader.ts';

export interface RemovedPins {
  /** Passes the next ones to `handle`, again if it throws. Returns whether there may be more. */
  next(handle: (cids: CidText[]) => Promise<void>): Promise<boolean>;
}

const limit = 400;

export function createRemovedPins(reader: RowReader, above: LogIndex): RemovedPins {
  let walk: { after: string | null } | null = { after: null };
  let after: string | null = null;

  async function walkOn(from: string | null) {
    const { keys, next } = await reader.keys('pin', { after: from, limit });
    const pins = await reader.pins(keys.map(cidIn));
    const cids = keys.map(cidIn).filter((_, at) => pins[at] === null);
    return { cids, rest: next === null ? null : { after: next } };
  }

  return {
    next: async (handle) => {
      const args = { above, after, limit };
      const { tombstones } = await reader.query('tombstones.list', args);
      const removed = tombstones.map(({ cid }) => cid);
      const markers = await reader.rows('pin', removed);
      const walked = walk === null ? { cids: [], rest: null } : await walkOn(walk.after);
      await handle([...removed.filter((_, at) => markers[at] !== null), ...walked.cids]);
      const last = tombstones.at(-1);
      if (last !== undefined) after = `${last.removedIndex} ${last.cid}`;
      walk = walked.rest;
      return walk !== null || tombstones.length === limit;
    },
  };
}
