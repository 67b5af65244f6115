/**
 * Pages through the pins that changed in the catalog since the last call, so unchanged pins cost
 * nothing. Changes before the first call are not reported.
 */
import type { CidText, LogIndex } from '../base/brand.ts';
import type { PinChange } from '../catalog/query-pins.ts';

export interface PinChanges {
  /** Pins that were put, reallocated or removed; each at least once after its last change. */
  next(limit: number): Promise<readonly CidText[]>;
  /** Whether more changes are waiting. */
  more(): boolean;
  /** All changes up to this index have been returned. */
  through(): LogIndex;
  /** Returns the changes above `index` again. Must not be called while `next` runs. */
  rewind(index: LogIndex): void;
}

export function createPinChanges(deps: {
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly appliedIndex: () => LogIndex;
}): PinChanges {
  let above: LogIndex | null = null;
  let after: string | null = null;
  const through = (): LogIndex => {
    above ??= deps.appliedIndex();
    return above;
  };
  return {
    through,
    next: async (limit) => {
      const appliedIndex = deps.appliedIndex();
      if (after === null && through() >= appliedIndex) return [];
      const page = (await deps.query('pins.changed', { above, after, limit })) as {
        changes: PinChange[];
        next: string | null;
      };
      const last = page.changes.at(-1)?.index ?? 0;
      after = page.next;
      // One entry can change many pins, and the next page may have more of them.
      above = after === null ? Math.max(appliedIndex, last) : last - 1;
      return page.changes.map(({ cid }) => cid);
    },
    more: () => after !== null,
    rewind: (index) => {
      if (index >= through()) return;
      above = index;
      after = null;
    },
  };
}
