/**
 * Merges consecutive puts of one row within a batch. An add creates a pin and allocates it, which
 * would otherwise write the row, its indexes and its hash twice.
 */
import type { CachedTable } from './row-cache.ts';
import type { Row } from './table.ts';

export interface DeferredPuts<R extends Row> extends CachedTable<R> {
  /** From now on the last put waits in memory. Only `get`, `put` and `remove` may be used. */
  defer(): void;
  /** Writes the waiting put, and ends the deferral. */
  flush(): void;
}

/** The table's key must be a single column. */
export function withDeferredPuts<R extends Row>(table: CachedTable<R>): DeferredPuts<R> {
  const [column = ''] = table.spec.key;
  let isDeferring = false;
  let waiting: { readonly row: R; readonly stored: R | null } | null = null;

  function write(): void {
    if (waiting !== null) table.put(waiting.row, waiting.stored);
    waiting = null;
  }

  function discard(): void {
    waiting = null;
    isDeferring = false;
  }

  return {
    ...table,
    get: (key) => (waiting !== null && waiting.row[column] === key ? waiting.row : table.get(key)),
    put: (row, old) => {
      if (waiting?.row[column] !== row[column]) write();
      waiting = { row, stored: waiting === null ? old : waiting.stored };
      if (!isDeferring) write();
    },
    remove: (old) => {
      if (waiting?.row[column] !== old[column]) write();
      const stored = waiting === null ? old : waiting.stored;
      waiting = null;
      if (stored !== null) table.remove(stored);
    },
    defer: () => {
      isDeferring = true;
    },
    flush: () => {
      write();
      discard();
    },
    forget: () => {
      discard();
      table.forget();
    },
  };
}
