/**
 * Pins in the order of their names, sizes or dates. No index serves these orders, because one more
 * would slow every write of a pin. A page therefore scans all pins, on a reader thread. After a
 * cursor it sorts only one page of them, however deep that page is.
 */
import { z } from 'zod';
import { givenLabel } from './given-cid.ts';
import { isPackPinSql } from './packs.ts';
import { createdAtMsSql } from './pin-date.ts';
import { pinSizeSql } from './pin-sizes.ts';
import { defineQuery, pageArgs, statement } from './query.ts';

export const fileOrders = ['name', 'size', 'date'] as const;
const columns = {
  name: 'name COLLATE NOCASE',
  size: `coalesce(${pinSizeSql}, -1)`,
  date: createdAtMsSql,
} as const;

/** A deeper page would keep this many rows in the sorter. */
export const offsetMax = 100_000;

/** The last pin of a page as `CID/VALUE`, with its value in the order. It outlasts that pin. */
export const cursorSchema = z
  .string()
  .max(1024)
  .regex(/^\w+\//, 'It takes the `next` of a page');

export const pinsSorted = defineQuery(
  z.object({
    sort: z.enum(fileOrders).default('name'),
    descending: z.boolean().default(false),
    /** A part of the name. The case of ASCII letters is ignored. */
    contains: z.string().default(''),
    /** The whole name. */
    name: z.string().nullable().default(null),
    after: cursorSchema.nullable().default(null),
    offset: z.int().min(0).max(offsetMax).default(0),
    limit: pageArgs.limit,
  }),
  (db, { sort, descending, contains, name, after, offset, limit }) => {
    const matching = `FROM pins WHERE (:contains = '' OR instr(lower(name), lower(:contains)) > 0)
      AND (:name IS NULL OR name = :name) AND NOT (${isPackPinSql})`;
    const filter = { contains, name };
    const totals = statement(
      db,
      `SELECT count(*) AS pins, total(${pinSizeSql}) AS bytes ${matching}`,
    );
    const column = columns[sort];
    const direction = descending ? 'DESC' : 'ASC';
    const [afterCid = null, afterText = ''] = after?.split(/\/(.*)/s) ?? [];
    const afterValue = sort === 'name' ? afterText : Number(afterText);
    // The sorter holds only the keys, which matters with a large offset.
    const rows = statement(
      db,
      `SELECT cid, value, name, ${pinSizeSql} AS bytes, ${createdAtMsSql} AS at_ms, labels FROM (
         SELECT cid, ${column} AS value ${matching}
           AND (:afterCid IS NULL OR ${column} ${descending ? '<' : '>'} :afterValue
             OR (${column} = :afterValue AND cid > :afterCid))
         ORDER BY ${column} ${direction}, cid LIMIT :limit + 1 OFFSET :offset
       ) CROSS JOIN pins USING (cid) ORDER BY ${column} ${direction}, cid`,
    ).all({ ...filter, afterCid, afterValue, limit, offset });
    const { pins: total, bytes } = totals.get(filter) ?? {};
    const page = rows.slice(0, limit);
    const last = rows.length > limit ? page.at(-1) : undefined;
    const pins = page.map((row) => ({
      cid: String(row.cid),
      given: String(JSON.parse(String(row.labels))[givenLabel] ?? row.cid),
      name: String(row.name),
      bytes: row.bytes === null ? null : Number(row.bytes),
      createdAtMs: Number(row.at_ms),
    }));
    const next = last === undefined ? null : `${last.cid}/${last.value}`;
    return { pins, next, total: Number(total), bytes: Number(bytes) };
  },
);
