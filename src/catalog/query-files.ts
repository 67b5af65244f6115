/**
 * Pins in the order of their names, sizes or dates. No index serves these orders, because one more
 * would slow every write of a pin. A page therefore scans all pins, on a reader thread.
 */
import { z } from 'zod';
import { givenLabel } from './given-cid.ts';
import { isPackPinSql } from './packs.ts';
import { defineQuery, pageArgs, statement } from './query.ts';

export const fileOrders = ['name', 'size', 'date'] as const;
const columns = { name: 'name COLLATE NOCASE', size: 'bytes', date: 'created_index' } as const;

/** A deeper page would keep this many rows in the sorter. */
export const offsetMax = 100_000;

export const pinsSorted = defineQuery(
  z.object({
    sort: z.enum(fileOrders).default('name'),
    descending: z.boolean().default(false),
    /** A part of the name. The case of ASCII letters is ignored. */
    contains: z.string().default(''),
    /** The whole name. */
    name: z.string().nullable().default(null),
    offset: z.int().min(0).max(offsetMax).default(0),
    limit: pageArgs.limit,
  }),
  (db, { sort, descending, contains, name, offset, limit }) => {
    const matching = `FROM pins WHERE (:contains = '' OR instr(lower(name), lower(:contains)) > 0)
      AND (:name IS NULL OR name = :name) AND NOT (${isPackPinSql})`;
    const filter = { contains, name };
    const totals = statement(db, `SELECT count(*) AS pins, total(bytes) AS bytes ${matching}`);
    const rows = statement(
      db,
      `SELECT cid, name, bytes, created_at_ms, labels ${matching}
       ORDER BY ${columns[sort]} ${descending ? 'DESC' : 'ASC'}, cid LIMIT :limit OFFSET :offset`,
    ).all({ ...filter, limit, offset });
    const { pins: total, bytes } = totals.get(filter) ?? {};
    const pins = rows.map((row) => ({
      cid: String(row.cid),
      given: String(JSON.parse(String(row.labels))[givenLabel] ?? row.cid),
      name: String(row.name),
      bytes: row.bytes === null ? null : Number(row.bytes),
      createdAtMs: Number(row.created_at_ms),
    }));
    return { pins, total: Number(total), bytes: Number(bytes) };
  },
);
