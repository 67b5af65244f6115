/** Tracks which pins have results that this node has applied and OpenSearch may lack. */
import type { CidText, LogIndex } from '../../base/brand.ts';
import type { RowName } from '../../catalog/index-changes.ts';
import { cidIn, resultKeyIn } from '../plan/rows.ts';
import type { Changes } from './sync.ts';

export interface Backlog {
  /** These rows have changed up to this index; null if it is not known which. */
  note(rows: readonly RowName[] | null, index: LogIndex): void;
  /** OpenSearch has everything up to this index. */
  trim(progress: LogIndex): void;
  /** No result has changed above it. */
  lastIndex(): LogIndex;
  size(): number;
  changes(toIndex: LogIndex): Changes;
}

/** With more pins than this, the leader finds them in the catalog. */
const pinsMax = 50_000;

export function createBacklog(startIndex: LogIndex): Backlog {
  const changed = new Map<CidText, LogIndex>();
  let fromIndex = startIndex;
  let lastIndex = startIndex;
  return {
    note: (rows, index) => {
      const keys = rows?.flatMap((row) => resultKeyIn(row) ?? []);
      if (keys?.length === 0) return;
      lastIndex = index;
      for (const key of keys ?? []) changed.set(cidIn(key), index);
      if (keys !== undefined && changed.size <= pinsMax) return;
      changed.clear();
      fromIndex = index;
    },
    trim: (progress) => {
      if (progress <= fromIndex) return;
      for (const [cid, index] of changed) if (index <= progress) changed.delete(cid);
      fromIndex = progress;
    },
    lastIndex: () => lastIndex,
    size: () => changed.size,
    changes: (toIndex) => ({ fromIndex, toIndex, cids: [...changed.keys()] }),
  };
}
