/**
 * Pins, or the top level of the one tree, in the order of names, sizes or dates. No index serves
 * these orders, because one more would slow every write of a pin. A page therefore scans all pins,
 * on a reader thread. After a cursor it sorts only one page of them, however deep that page is.
 */

import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import { present } from '#base/assert.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { nameKeyOf } from '#base/name-order.ts';
import { isPackPinSql } from '../index/packs.ts';
import { allNames } from '../names/names.ts';
import { defineQuery, pageArgs, rowsOf, statement } from '../query.ts';
import { addedAgainSql, againOf, defineAddedName, otherNamesSql } from './added-names.ts';
import { givenLabel } from './given-cid.ts';
import { createdAtMsSql } from './pin-date.ts';
import { pinSizeSql } from './pin-sizes.ts';
import { isLooseSql, pinsOfShares } from './tree.ts';

export const fileOrders = ['name', 'size', 'date'] as const;

/** A deeper page would keep this many rows in the sorter. */
export const offsetMax = 100_000;

/** Among this many of the tree's largest rows, shared bytes are counted once. */
const comparedMax = 1000;

/** The last row of a page as `ID/VALUE`, with its value in the order. It outlasts that row. */
export const cursorSchema = z
  .string()
  .max(1024)
  .regex(/^[\w@-]+\//, 'It takes the `next` of a page');

const isMatchSql = `(:contains = '' OR instr(lower(name), lower(:contains)) > 0)
  AND (:name IS NULL OR name = :name)`;

/** A row's `id` is the CID of a pin, `@NAME`, or the id of a pin's other name. */
const ownRowsSql = (dateSql = createdAtMsSql): string => `SELECT cid AS id, cid, name,
  ${pinSizeSql} AS size, ${dateSql} AS at_ms
  FROM pins WHERE ${isMatchSql} AND NOT (${isPackPinSql})`;
const pinRowsSql = ownRowsSql();
const looseRowsSql = `${pinRowsSql} AND ${isLooseSql}`;
const nameRowsSql = `SELECT '@' || name AS id, cid, name, size, at_ms FROM (
  SELECT value ->> 'cid' AS cid, value ->> 'name' AS name, value ->> 'size' AS size,
    value ->> 'atMs' AS at_ms FROM json_each(:names)) WHERE ${isMatchSql}`;
const otherRowsSql = (condition: string, dateSql = createdAtMsSql): string => `SELECT * FROM (
  SELECT id, cid, added_name(value) AS name, ${pinSizeSql} AS size, ${dateSql} AS at_ms
  FROM ${otherNamesSql()} WHERE ${condition}) WHERE ${isMatchSql}`;
const treeRowsSql = `${looseRowsSql} UNION ALL ${nameRowsSql}
  UNION ALL ${otherRowsSql(isLooseSql)}`;
/** The pins that were added under one name, each with the date of its latest add as that. */
const latestAddSql = `max(${createdAtMsSql}, ${addedAgainSql})`;
const namedRowsSql = `${ownRowsSql(latestAddSql)} UNION ALL ${otherRowsSql('TRUE', latestAddSql)}`;

const columns = { name: 'name_key(name)', size: 'coalesce(size, -1)', date: 'at_ms' } as const;

const keyedDatabases = new WeakSet<DatabaseSync>();

/** Gives SQL the order of names that folders have. A query asks for each row's key repeatedly. */
function defineFunctions(db: DatabaseSync): void {
  if (keyedDatabases.has(db)) return;
  let last = { name: '', key: '' };
  db.function('name_key', { deterministic: true }, (name) => {
    if (name !== last.name) last = { name: String(name), key: nameKeyOf(String(name)) };
    return last.key;
  });
  defineAddedName(db);
  keyedDatabases.add(db);
}

interface Described {
  readonly name: string;
  readonly size: number | null;
  readonly atMs: Ms;
}

type NameRow = Described & { readonly cid: CidText };

const pinAt = (db: DatabaseSync, cid: CidText) =>
  rowsOf<Described & { labels: string }>(
    db,
    `SELECT name, ${pinSizeSql} AS size, ${createdAtMsSql} AS atMs, labels FROM pins WHERE cid = ?`,
    cid,
  )[0];

/** The number of other names whose id begins so, and one of them. */
function otherNamesAt(db: DatabaseSync, start: string): { count: number; name: string } {
  const sql = `SELECT count(*) AS count, min(added_name(value)) AS name
    FROM ${otherNamesSql(':start')}`;
  const { count, name } = statement(db, sql).get({ start }) ?? {};
  return { count: Number(count), name: String(name) };
}

export interface ListedPin {
  readonly cid: CidText;
  readonly given: string;
  readonly name: string;
  readonly bytes: number | null;
  readonly createdAtMs: Ms;
  readonly isName?: boolean;
  readonly otherNames?: number;
}

function describe(
  db: DatabaseSync,
  ids: readonly string[],
  names?: ReadonlyMap<string, NameRow>,
): ListedPin[] {
  const counts = new Map<CidText, number>();
  return ids.map((id) => {
    const ofName = names?.get(id);
    const cid = ofName?.cid ?? id.replace(/-.*/, '');
    const pin = pinAt(db, cid);
    const { name, size, atMs } = ofName ?? present(pin, 'a listed pin');
    const given = String(JSON.parse(pin?.labels ?? '{}')[givenLabel] ?? cid);
    const row = { cid, given, name, bytes: size, createdAtMs: atMs };
    if (ofName) return { ...row, isName: true };
    const otherNames = counts.get(cid) ?? otherNamesAt(db, `${cid}-`).count;
    counts.set(cid, otherNames);
    if (otherNames === 0) return row;
    return { ...row, name: id === cid ? name : otherNamesAt(db, id).name, otherNames };
  });
}

const argsSchema = z.object({
  sort: z.enum(fileOrders).default('name'),
  descending: z.boolean().default(false),
  /** A part of the name. The case of ASCII letters is ignored. */
  contains: z.string().default(''),
  /** The whole name. */
  name: z.string().nullable().default(null),
  after: cursorSchema.nullable().default(null),
  offset: z.int().min(0).max(offsetMax).default(0),
  limit: pageArgs.limit,
});

type Bindings = Record<string, string | null>;

function pageIn(
  db: DatabaseSync,
  rowsSql: string,
  parameters: Bindings,
  { sort, descending, after, offset, limit }: z.output<typeof argsSchema>,
) {
  const column = columns[sort];
  // A cursor holds the name, because its key can be much longer.
  const value = sort === 'name' ? 'name' : column;
  const [afterId = null, afterText = ''] = after?.split(/\/(.*)/s) ?? [];
  const afterValue = sort === 'name' ? nameKeyOf(afterText) : Number(afterText);
  // The sorter holds only the keys, which matters with a large offset.
  const rows = statement(
    db,
    `SELECT id, ${value} AS value FROM (${rowsSql})
     WHERE :afterId IS NULL OR ${column} ${descending ? '<' : '>'} :afterValue
       OR (${column} = :afterValue AND id > :afterId)
     ORDER BY ${column} ${descending ? 'DESC' : 'ASC'}, id LIMIT :limit + 1 OFFSET :offset`,
  ).all({ ...parameters, afterId, afterValue, limit, offset });
  const page = rows.slice(0, limit);
  const last = rows.length > limit ? page.at(-1) : undefined;
  const next = last === undefined ? null : `${last.id}/${last.value}`;
  return { ids: page.map(({ id }) => String(id)), next };
}

function totalsOf(db: DatabaseSync, rowsSql: string, parameters: Bindings) {
  const sql = `SELECT count(*) AS total, total(size) AS bytes FROM (${rowsSql})`;
  const { total, bytes } = statement(db, sql).get(parameters) ?? {};
  return { total: Number(total), bytes: Number(bytes) };
}

export const pinsSorted = defineQuery(argsSchema, (db, args) => {
  defineFunctions(db);
  const { contains, name } = args;
  const filter = { contains, name, ...(name !== null && againOf(name)) };
  // This list has each pin once, so its other names count only if one is asked for.
  const rowsSql = name === null ? pinRowsSql : namedRowsSql;
  const { ids, next } = pageIn(db, rowsSql, filter, args);
  const pins = describe(db, ids).map((pin) => {
    if (name === null) return pin;
    const sql = `SELECT ${latestAddSql} AS atMs FROM pins WHERE cid = :cid`;
    const { atMs } = statement(db, sql).get({ cid: pin.cid, ...againOf(name) }) ?? {};
    return { ...pin, createdAtMs: Number(atMs) };
  });
  return { pins, next, ...totalsOf(db, rowsSql, filter) };
});

/** `bytes` is the plain sum of the rows, and `largest` has those that are worth comparing. */
export const treeSorted = defineQuery(argsSchema, (db, args) => {
  defineFunctions(db);
  const names = Array.from(allNames(db), ({ name, versions: [{ cid, atMs }] }) => {
    return { name, cid, atMs, size: pinAt(db, cid)?.size ?? null };
  });
  const parameters = {
    contains: args.contains,
    name: args.name,
    names: JSON.stringify(names),
    shared: JSON.stringify(pinsOfShares(db)),
  };
  const largest = statement(
    db,
    `SELECT cid, size FROM (${treeRowsSql}) WHERE size > 0
     ORDER BY size DESC, id LIMIT ${comparedMax}`,
  ).all(parameters);
  const { ids, next } = pageIn(db, treeRowsSql, parameters, args);
  const byId = new Map(names.map((row) => [`@${row.name}`, row]));
  return {
    pins: describe(db, ids, byId),
    next,
    ...totalsOf(db, treeRowsSql, parameters),
    largest: largest.map(({ cid, size }) => ({ cid: String(cid), bytes: Number(size) })),
  };
});
