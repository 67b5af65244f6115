/** What the named queries share: checked arguments, statements prepared once per connection. */
import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { firstIssues } from '#base/first-issues.ts';
import { hot } from '#base/wire/encoding/hot-schema.ts';

export type Query<Args, Result> = (db: DatabaseSync, args: Args) => Result;

/** Lets callers pass read-only arrays where a schema has arrays. */
type ReadonlyArrays<T> = T extends readonly (infer Item)[] ? readonly Item[] : T;
type InputOf<S extends z.ZodType> = { [Key in keyof z.input<S>]: ReadonlyArrays<z.input<S>[Key]> };

/** A query whose arguments are checked against its schema first. */
export function defineQuery<S extends z.ZodType, Result>(
  schema: S,
  answer: (db: DatabaseSync, args: z.output<S>) => Result,
): Query<InputOf<S>, Result> {
  return (db, args) => {
    const parsed = hot(schema).safeParse(args ?? {});
    if (!parsed.success) throw new AgentError('bad-request', `query: ${firstIssues(parsed.error)}`);
    return answer(db, parsed.data);
  };
}

const prepared = new WeakMap<DatabaseSync, Map<string, StatementSync>>();

/** Only for texts that are fixed in the source: the cache keeps every one of them. */
export function statement(db: DatabaseSync, sql: string): StatementSync {
  let known = prepared.get(db);
  if (known === undefined) {
    known = new Map();
    prepared.set(db, known);
  }
  let found = known.get(sql);
  if (found === undefined) {
    found = db.prepare(sql);
    known.set(sql, found);
  }
  return found;
}

/** All rows as plain objects. The tables are STRICT, so each column has its declared type. */
export const rowsOf = <Row>(db: DatabaseSync, sql: string, ...args: SQLInputValue[]): Row[] =>
  statement(db, sql)
    .all(...args)
    .map((row) => ({ ...row }) as Row);

export const pageLimitMax = 1000;
export const pageArgs = {
  after: z.string().max(1024).nullable().default(null),
  limit: z.int().min(1).max(pageLimitMax).default(100),
};

export interface Page<T> {
  readonly items: T[];
  /** Pass it as `after` to get the next page; null on the last page. */
  readonly next: string | null;
}

/** A page ends with the item that reaches this: a thousand large values would fill the memory. */
const pageBytesMax = 8 * 1024 * 1024;

/** Runs `sql` with a limit one higher than requested, to detect whether there is a next page. */
export function pageOfRows<T>(
  db: DatabaseSync,
  sql: string,
  options: {
    readonly args: readonly SQLInputValue[];
    readonly limit: number;
    readonly item: (row: Record<string, unknown>) => T;
    readonly keyOf: (item: T) => string;
    /** The size of a row, for tables whose rows can be large. */
    readonly bytesOf?: (row: Record<string, unknown>) => number;
  },
): Page<T> {
  const { args, limit, item, keyOf, bytesOf } = options;
  const items: T[] = [];
  let bytes = 0;
  for (const row of statement(db, sql).iterate(...args, limit + 1)) {
    const last = items.at(-1);
    if (last !== undefined && (items.length === limit || bytes >= pageBytesMax))
      return { items, next: keyOf(last) };
    items.push(item(row));
    bytes += bytesOf?.(row) ?? 0;
  }
  return { items, next: null };
}

/** Every page of a query. This is `pagesOf` (base/system/pages.ts) for synchronous code. */
export function* allPages<Result extends { readonly next: string | null }>(
  read: (after: string | null) => Result,
): Generator<Result> {
  let after: string | null = null;
  do {
    const page = read(after);
    yield page;
    after = page.next;
  } while (after !== null);
}
