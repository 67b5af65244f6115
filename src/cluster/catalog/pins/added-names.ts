/**
 * A CID has one pin, and the pin has the name of the latest add. Content that was added under
 * several names has a reserved row for each, so that every one of them still finds it.
 */
import { hash } from 'node:crypto';
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, LogIndex } from '#base/brand.ts';
import { decode } from '#base/wire/encoding/cbor.ts';
import { above, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';
import { defineQuery, pageLimitMax, rowsOf } from '../query.ts';

const orphansMax = 500;

/**
 * The id is `CID-CREATED-HASH`: the pin, the index of the entry that created it, and a hash of the
 * name. A later pin of the same CID has another index, so it inherits no names.
 */
export const addedNameRows = defineRow(
  `${reservedPrefix}added-name/`,
  z.object({ name: z.string() }),
);

/**
 * The content was added again under this name, after other content had been. The row has the same
 * id, and its time takes the place of the pin's date among the pins of that name.
 */
export const addedAgainRows = defineRow(`${reservedPrefix}added-again/`, z.object({}));

const hashOfName = (name: string): string => hash('sha256', name).slice(0, 32);

export const addedNameId = (
  { cid, createdIndex }: { readonly cid: CidText; readonly createdIndex: LogIndex },
  name: string,
): string => `${cid}-${createdIndex}-${hashOfName(name)}`;

/** The time of a pin's row in `addedAgainRows`, or 0. The statement binds `again` to `againOf`. */
export const addedAgainSql = `coalesce((SELECT again.at_ms FROM index_rows AS again
  WHERE again.type = '${addedAgainRows.range.index}' AND again.key =
    '${addedAgainRows.range.prefix}' || pins.cid || '-' || created_index || '-' || :again), 0)`;

export const againOf = (name: string): { again: string } => ({ again: hashOfName(name) });

/** The rows whose id begins with the value of an SQL expression. */
const rowsSql = (
  start: string,
  { index, prefix } = addedNameRows.range,
): string => `(SELECT substr(key, ${prefix.length + 1}) AS id, value
  FROM index_rows WHERE type = '${index}' AND key >= '${prefix}' || ${start}
    AND key < '${prefix}' || ${start} || '${above('')}')`;

const isOfPinSql = `pins.cid = substr(id, 1, instr(id, '-') - 1)
  AND created_index = CAST(substr(id, instr(id, '-') + 1) AS INTEGER)`;

/** A table of the pins, once for each name besides their own. It needs `defineAddedName`. */
export const otherNamesSql = (start = "''"): string => `${rowsSql(start)}
  CROSS JOIN pins ON ${isOfPinSql} AND added_name(value) <> pins.name`;

/** SQLite compiles every prepared statement again when a function is redefined. */
const definedIn = new WeakSet<DatabaseSync>();

export function defineAddedName(db: DatabaseSync): void {
  if (definedIn.has(db)) return;
  definedIn.add(db);
  db.function('added_name', { deterministic: true }, (value) =>
    String((decode(value as Uint8Array) as { name: unknown }).name),
  );
}

/** The names that these pins have besides their own. */
export const addedNamesOthers = defineQuery(
  z.object({ cids: z.array(z.string().max(128)).max(pageLimitMax) }),
  (db, { cids }) => {
    defineAddedName(db);
    const sql = `SELECT cid, added_name(value) AS name FROM ${otherNamesSql('?1')}`;
    return cids.flatMap((cid) => rowsOf<{ cid: string; name: string }>(db, sql, `${cid}-`));
  },
);

/** The ids of some rows whose pin is gone. */
export const addedNamesOrphaned = defineQuery(
  z.object({ again: z.boolean().default(false) }),
  (db, { again }): string[] => {
    const { range } = again ? addedAgainRows : addedNameRows;
    const sql = `SELECT id FROM ${rowsSql("''", range)}
      WHERE NOT EXISTS (SELECT 1 FROM pins WHERE ${isOfPinSql}) LIMIT ${orphansMax}`;
    return rowsOf<{ id: string }>(db, sql).map(({ id }) => id);
  },
);
