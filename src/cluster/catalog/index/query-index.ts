/** Queries about the shared index. */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { indexTypes } from '#base/wire/fields.ts';
import {
  above,
  type IndexingKind,
  indexingKinds,
  isReserved,
  privatePrefixes,
  reservedPrefix,
} from '#base/wire/reserved-keys.ts';
import type { Row, RowKind } from '#base/wire/row.ts';
import { defineQuery, pageArgs, pageLimitMax, pageOfRows, statement } from '../query.ts';

export interface IndexRecord {
  readonly key: string;
  readonly value: Readonly<Record<string, unknown>>;
  readonly version: LogIndex;
  readonly updatedAtMs: Ms;
}

const index = z.enum(indexTypes);

const indexRecord = (row: Record<string, unknown>): IndexRecord => ({
  key: String(row.key),
  value: decodeCbor(row.value as Uint8Array) as Record<string, unknown>,
  version: Number(row.version),
  updatedAtMs: Number(row.at_ms),
});

function rowOf(db: DatabaseSync, type: string, key: string): IndexRecord | null {
  const row = statement(db, 'SELECT * FROM index_rows WHERE type = ? AND key = ?').get(type, key);
  return row === undefined ? null : indexRecord(row);
}

/** The row, or null. */
export const indexGet = defineQuery(z.object({ index, key: z.string() }), (db, args) =>
  rowOf(db, args.index, args.key),
);

/** A row of a kind that the agents keep, or null. */
export const readRow = <Value>(
  db: DatabaseSync,
  kind: RowKind<Value>,
  id: string,
): Row<Value> | null => kind.read(indexGet(db, kind.at(id)));

/** One item per key, in the order asked; null where there is no row. */
export const indexGetMany = defineQuery(
  z.object({ index, keys: z.array(z.string()).max(pageLimitMax) }),
  (db, args) => ({ entries: args.keys.map((key) => rowOf(db, args.index, key)) }),
);

const listArgs = z.object({
  index,
  prefix: z.string().max(512).nullable().default(null),
  /** Includes reserved rows, as a reserved prefix does. */
  derived: z.boolean().default(false),
  /** Leaves out the rows of API tokens and pinning requests, whatever the prefix. */
  hidePrivate: z.boolean().default(false),
  ...pageArgs,
});

/**
 * Selects a page as the ranges of the key around the skipped prefixes, so that skipping millions of
 * reserved rows costs nothing.
 */
function pageQuery(columns: string, { prefix, after, ...asked }: z.output<typeof listArgs>) {
  const from = prefix ?? '';
  if (after !== null && !after.startsWith(from))
    throw new AgentError('bad-request', 'query: `after` is not below the prefix');
  const hidden = asked.hidePrivate ? Object.values(privatePrefixes) : [];
  const skipped = asked.derived || isReserved(from) ? hidden : [reservedPrefix];
  // ?2 and ?3 bound the page. From ?5 on, each pair of parameters bounds a skipped prefix.
  const ranges = Array.from({ length: skipped.length + 1 }, (_, at) => {
    const low = at === 0 ? '?2' : `max(?2, ?${4 + 2 * at})`;
    const high = at === skipped.length ? '?3' : `min(?3, ?${5 + 2 * at})`;
    return `SELECT ${columns} FROM index_rows
      WHERE type = ?1 AND key >= ${low} AND key < ${high} AND key IS NOT ?4`;
  });
  const bounds = skipped.flatMap((one) => [one, above(one)]);
  return {
    sql: `${ranges.join(' UNION ALL ')} ORDER BY key LIMIT ?${5 + bounds.length}`,
    args: [asked.index, after ?? from, above(from), after, ...bounds],
    limit: asked.limit,
  };
}

/** Rows in key order, those with the prefix only. */
export const indexList = defineQuery(listArgs, (db, args) => {
  const { sql, ...page } = pageQuery('*', args);
  const { items, next } = pageOfRows(db, sql, {
    ...page,
    item: indexRecord,
    keyOf: (record) => record.key,
    bytesOf: (row) => (row.value as Uint8Array).length,
  });
  return { entries: items, next };
});

/** Lists the keys of the index, without their values. */
export const indexKeys = defineQuery(listArgs, (db, args) => {
  const { sql, ...page } = pageQuery('key', args);
  const item = (row: Record<string, unknown>): string => String(row.key);
  const { items, next } = pageOfRows(db, sql, { ...page, item, keyOf: (key) => key });
  return { keys: items, next };
});

const counter = (db: DatabaseSync, name: string): number =>
  Number(statement(db, 'SELECT value FROM counters WHERE name = ?').get(name)?.value ?? 0);

/** Rows per index, without the reserved ones. */
export const indexCounts = defineQuery(
  z.object({}),
  (db) =>
    Object.fromEntries(
      indexTypes.map((type) => [
        type,
        counter(db, `index.${type}`) - counter(db, `reserved.${type}`),
      ]),
    ) as Record<(typeof indexTypes)[number], number>,
);

/** Rows per kind that indexing has written, with those in packs, and the pins of packs. */
export const indexingCounts = defineQuery(z.object({}), (db) => {
  const sql = "SELECT name, value FROM counters WHERE name > 'indexing.' AND name < 'indexing/'";
  const totals = new Map(
    statement(db, sql)
      .all()
      .map(({ name, value }) => [name, Number(value)]),
  );
  return {
    ...(Object.fromEntries(
      Object.keys(indexingKinds).map((kind) => [kind, totals.get(`indexing.${kind}`) ?? 0]),
    ) as Record<IndexingKind, number>),
    packPins: counter(db, 'pins_of_packs'),
  };
});
