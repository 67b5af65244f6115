/**
 * Remembers the rows of a table that were last asked for, and the keys that had none. The entries
 * of a busy name read the same few rows again and again.
 */
import { LRUCache } from 'lru-cache';
import type { Row, Table } from './table.ts';

const rowsMax = 64;
const valueBytesMax = 16 * 1024;

export interface CachedTable<R extends Row> extends Table<R> {
  /** Must be called after a rollback, and when another connection has written. */
  forget(): void;
}

/** A value may be a view of a whole batch of entries. */
const isSmall = (row: Row | null): boolean =>
  !(row?.value instanceof Uint8Array) || row.value.buffer.byteLength <= valueBytesMax;

export function withRowCache<R extends Row>(table: Table<R>): CachedTable<R> {
  const rows = new LRUCache<string, { readonly row: R | null }>({ max: rowsMax });

  function changed(keyed: R, row: R | null): void {
    const id = table.spec.key.map((column) => keyed[column]).join(' ');
    if (rows.delete(id) && isSmall(row)) rows.set(id, { row });
  }

  return {
    ...table,
    get: (...key) => {
      const id = key.join(' ');
      const found = rows.get(id) ?? { row: table.get(...key) };
      if (isSmall(found.row)) rows.set(id, found);
      return found.row;
    },
    put: (row, old) => {
      table.put(row, old);
      changed(row, row);
    },
    insert: (row) => {
      const isNew = table.insert(row);
      if (isNew) changed(row, row);
      return isNew;
    },
    replace: (row, old) => {
      changed(row, row);
      return table.replace(row, old);
    },
    remove: (old) => {
      table.remove(old);
      changed(old, null);
    },
    clear: () => {
      table.clear();
      rows.clear();
    },
    forget: () => rows.clear(),
  };
}
