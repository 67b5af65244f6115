/** Typed reads of indexing's rows and of pins from this node's catalog. */
import type { CidText } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { CatalogStore } from '../../store/api.ts';
import { type IndexingKind, indexingKinds } from '../../wire/reserved-keys.ts';
import { keyOf, type Row } from '../plan/rows.ts';

export interface Range {
  /** Only the rows whose id begins with this. */
  readonly below?: string;
  readonly after?: string | null;
  readonly limit: number;
}

export type RowCounts = Readonly<Record<IndexingKind, number>>;

export function createRowReader(catalog: Pick<CatalogStore, 'query' | 'appliedIndex'>) {
  const query = async <T>(name: string, args: object): Promise<T> =>
    (await catalog.query(name, args)).value as T;
  const argsOf = (kind: IndexingKind, { below = '', ...page }: Range): object => ({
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
      counted = { index: appliedIndex, counts: value as RowCounts };
      return counted.counts;
    },
    list: <Kind extends IndexingKind>(kind: Kind, range: Range) =>
      query<{ entries: Row<Kind>[]; next: string | null }>('index.list', argsOf(kind, range)),
    keys: (kind: IndexingKind, range: Range) =>
      query<{ keys: string[]; next: string | null }>('index.keys', argsOf(kind, range)),
    rows: async <Kind extends IndexingKind>(kind: Kind, ids: readonly string[]) => {
      const args = { index: indexingKinds[kind], keys: ids.map((id) => keyOf(kind, id)) };
      if (ids.length === 0) return [];
      return (await query<{ entries: (Row<Kind> | null)[] }>('index.getMany', args)).entries;
    },
    pins: async (cids: readonly CidText[]): Promise<(PinRecord | null)[]> =>
      cids.length === 0 ? [] : (await query<{ pins: PinRecord[] }>('pins.getMany', { cids })).pins,
  };
}
export type RowReader = ReturnType<typeof createRowReader>;
