/** Catalog queries as calls of the step machines. */
import type { QueryArgs, QueryName, QueryRequest, QueryResult } from '#cluster/catalog/queries.ts';
import type { Procedure, Runtime } from './runtime.ts';

export interface CatalogCalls {
  /** Asks the local catalog. The answer includes every entry that was applied before the call. */
  query(args: QueryRequest): unknown;
}

export type Query = <Name extends QueryName>(
  name: Name,
  args: QueryArgs<Name>,
) => Procedure<QueryResult<Name>>;

export const catalogQueryOf =
  (runtime: Pick<Runtime<CatalogCalls>, 'call'>): Query =>
  (name, args) =>
    runtime.call('query', { name, args }) as Procedure<never>;

/** The catalog has changed. */
export interface Applied {
  readonly type: 'applied';
  /** All of the entries are edits. Their copies are stored already, so nobody waits for a round. */
  readonly isOfEdits?: boolean;
}
