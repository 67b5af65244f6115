/**
 * Pages through the pins that changed in the catalog since the last call, so unchanged pins cost
 * nothing. Changes before the first call are not reported.
 */
import type { CidText, LogIndex } from '#base/brand.ts';
import type { PinChange } from '#cluster/catalog/pins/query-pins.ts';
import type { Query } from './catalog-calls.ts';
import type { Procedure } from './runtime.ts';

export interface ChangePage {
  readonly changes: readonly PinChange[];
  readonly next: string | null;
}

/** One use of the query `pins.changed`. */
interface ChangeRead {
  readonly args: { above: LogIndex; after: string | null; limit: number };
  /** Moves past the page, and returns its pins. */
  take(page: ChangePage): CidText[];
}

export interface ChangeCursor {
  /** The next read, or null if nothing has changed. */
  read(limit: number): ChangeRead | null;
  /** Whether more changes are waiting. */
  more(): boolean;
  /** All changes up to this index have been returned. */
  through(): LogIndex;
  /** Returns the changes above `index` again. Must not be called during a read. */
  rewind(index: LogIndex): void;
}

export function createChangeCursor(appliedIndex: () => LogIndex): ChangeCursor {
  let above: LogIndex | null = null;
  let after: string | null = null;
  const through = (): LogIndex => {
    above ??= appliedIndex();
    return above;
  };
  return {
    through,
    read: (limit) => {
      const readIndex = appliedIndex();
      if (after === null && through() >= readIndex) return null;
      return {
        args: { above: through(), after, limit },
        take: ({ changes, next }) => {
          const last = changes.at(-1)?.index ?? 0;
          after = next;
          // One entry can change many pins, and the next page may have more of them.
          above = after === null ? Math.max(readIndex, last) : last - 1;
          return changes.map(({ cid }) => cid);
        },
      };
    },
    more: () => after !== null,
    rewind: (index) => {
      if (index >= through()) return;
      above = index;
      after = null;
    },
  };
}

export interface PinChanges extends ChangeCursor {
  /** Pins that were put, reallocated or removed; each at least once after its last change. */
  next(limit: number): Procedure<readonly CidText[]>;
}

/** The cursor within a step machine. */
export function createPinChanges(deps: {
  readonly query: Query;
  readonly appliedIndex: () => LogIndex;
}): PinChanges {
  const cursor = createChangeCursor(deps.appliedIndex);
  return {
    ...cursor,
    *next(limit) {
      const read = cursor.read(limit);
      return read === null ? [] : read.take(yield* deps.query('pins.changed', read.args));
    },
  };
}
