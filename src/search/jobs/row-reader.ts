/** Typed reads of indexing's rows and of pins from this node's catalog. */

import type { CidText } from '#base/brand.ts';
import { type IndexingKind, indexingKinds } from '#base/wire/reserved-keys.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { CatalogQuery, CatalogStore } from '#cluster/log/api.ts';
import { keyOf, type Row } from '../plan/rows.ts';

export interface Range {
  /** Only the rows whose id begins with this. */
  readonly below?: string;
  readonly after?: string | null;
  readonly limit: number;
}

export type RowCounts = Readonly<Record<IndexingKind | 'packPins', number>>;

export function createRowReader(catalog: Pick<CatalogStore, 'query' | 'appliedIndex'>) {
  const query: CatalogQuery = async (name, args) => (await catalog.query(name, args)).value;
  const argsOf = (kind: IndexingKind, { below = '', ...page }: Range) => ({
    index: indexingKinds[kind],
    prefix: keyOf(kind, below),
    ...page,
  });
  let counted: { index: number; counts: RowCounts } | null = null;
  return {
    query,
    counts: async (): Promise<RowCounts> => {
      if (counted?.index === catalog.appliedIndex()) return counted.counts;
      const { value, appliedIndex } = await catalog.query('indexing.counts', {});
      counted = { index: appliedIndex, counts: value };
      return counted.counts;
    },
    list: async <Kind extends IndexingKind>(kind: Kind, range: Range) => {
      const { entries, next } = await query('index.list', argsOf(kind, range));
      return { entries: entries as unknown as Row<Kind>[], next };
    },
    keys: (kind: IndexingKind, range: Range) => query('index.keys', argsOf(kind, range)),
    rows: async <Kind extends IndexingKind>(kind: Kind, ids: readonly string[]) => {
      const args = { index: indexingKinds[kind], keys: ids.map((id) => keyOf(kind, id)) };
      if (ids.length === 0) return [];
      return (await query('index.getMany', args)).entries as (Row<Kind> | null)[];
    },
    pins: async (
      cids: readonly CidText[],
      { ofUsers = false } = {},
    ): Promise<(PinRecord | null)[]> =>
      cids.length === 0 ? [] : (await query('pins.getMany', { cids, ofUsers })).pins,
  };
}
export type RowReader = ReturnType<typeof createRowReader>;
