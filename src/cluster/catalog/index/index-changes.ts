/**
 * Collects the keys of changed rows that search or the cache of API tokens may care about, so that
 * a node can follow its catalog without scanning it. The list may name rows that did not change,
 * such as those of a refused batch.
 */

import { isReserved, kindOf } from '#base/wire/reserved-keys.ts';
import { apiTokenRows } from '#base/wire/trust/api-token.ts';
import type { IndexRow } from '../storage/schema.ts';

/** `TYPE KEY`. */
export type RowName = string;

export interface IndexChanges {
  note(row: IndexRow): void;
  /** The rows noted since the last call. */
  take(): RowName[];
}

/** The CBOR text `from`. Every edge has it, and looking for it is cheaper than decoding a value. */
const edgeMark = Buffer.from('\x64from', 'latin1');

/** False only for rows that search certainly ignores. */
function maySearch({ type, key, value }: IndexRow): boolean {
  if (type === 'knowledge_graph')
    return Buffer.from(value.buffer, value.byteOffset, value.length).includes(edgeMark);
  return isReserved(key) ? kindOf(type, key) !== null : type === 'embeddings';
}

export const isTokenRow = (name: RowName): boolean =>
  name.startsWith(`${apiTokenRows.index} ${apiTokenRows.prefix}`);

export function createIndexChanges(): IndexChanges {
  let names: RowName[] = [];
  return {
    note: (row) => {
      if (maySearch(row) || row.key.startsWith(apiTokenRows.prefix))
        names.push(`${row.type} ${row.key}`);
    },
    take: () => {
      const taken = names;
      names = [];
      return taken;
    },
  };
}
