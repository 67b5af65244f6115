/** Asks a named query of a catalog under test, with any arguments, also wrong ones. */
import type { DatabaseSync } from 'node:sqlite';
import { type QueryName, queries } from '#cluster/catalog/queries.ts';

export const ask = (db: DatabaseSync, name: QueryName, args: unknown = {}): unknown =>
  queries[name](db, args as never);
