/**
 * Running totals (pins, pins below their minimum, rows per index, sessions, ...). They spare the
 * status page from counting a million rows, and show eviction when a table is full. They are
 * derived, so a restore recounts them. A transaction updates them in memory and writes them before
 * it commits.
 */
import type { DatabaseSync } from 'node:sqlite';
import { indexTypes } from '#base/wire/fields.ts';
import { indexingKinds, prefixOf, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { isPackPinSql, rowsInPack } from '../index/packs.ts';
import { statement } from '../query.ts';

export interface Counters {
  get(name: string): number;
  add(name: string, delta: number): void;
  /** A position to return to when a batch is refused. It is valid until `flush` or `load`. */
  mark(): number;
  returnTo(mark: number): void;
  flush(): void;
  load(): void;
  /** Counts everything again from the rows. */
  recount(): void;
}

const rowsBelow = (type: string, prefix: string): string =>
  `index_rows WHERE type = '${type}' AND key >= '${prefix}' AND key < '${prefix.slice(0, -1)}0'`;

/** Where each total comes from. */
const sources: ReadonlyMap<string, string> = new Map([
  ['members', 'members'],
  ['pins', 'pins'],
  ['pins_of_packs', `pins WHERE ${isPackPinSql}`],
  ['pins_below_min', 'pins WHERE copies < copies_min'],
  ['pins_below_max', 'pins WHERE copies < copies_max'],
  ['pins_above_max', 'pins WHERE copies > copies_max'],
  ['tombstones', 'tombstones'],
  ['sessions', 'sessions WHERE closed = 0'],
  ['sessions_closed', 'sessions WHERE closed = 1'],
  ['idempotency', 'idempotency'],
  ['ballots', 'ballots'],
  ['takeovers', 'takeovers'],
  ['tokens', 'tokens'],
  ['revocations', 'revocations'],
  ['certificates', 'certificates'],
  ['statements.revocation', "statements WHERE kind = 'revocation'"],
  ['statements.authority', "statements WHERE kind <> 'revocation'"],
  ...indexTypes.map((type) => [`index.${type}`, `index_rows WHERE type = '${type}'`] as const),
  ...indexTypes.map((type) => [`reserved.${type}`, rowsBelow(type, reservedPrefix)] as const),
  ...Object.entries(indexingKinds).map(
    ([kind, type]) => [`indexing.${kind}`, rowsBelow(type, `${reservedPrefix}${kind}/`)] as const,
  ),
]);

const countAll = [...sources]
  .map(([name, from]) => `SELECT '${name}' AS name, count(*) AS total FROM ${from}`)
  .join(' UNION ALL ');

export function createCounters(db: DatabaseSync): Counters {
  let totals = new Map<string, number>();
  /** The stored values of the totals that have changed. */
  const stored = new Map<string, number | undefined>();
  /** The value before each unwritten change. */
  const undo: { readonly name: string; readonly value: number }[] = [];
  const write = db.prepare(
    `INSERT INTO counters (name, value) VALUES (?, ?)
     ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
  );
  const all = db.prepare('SELECT name, value FROM counters ORDER BY name');
  const set = (name: string, value: number): void => {
    undo.push({ name, value: totals.get(name) ?? 0 });
    if (!stored.has(name)) stored.set(name, totals.get(name));
    totals.set(name, value);
  };
  return {
    get: (name) => totals.get(name) ?? 0,
    add: (name, delta) => {
      if (delta !== 0) set(name, (totals.get(name) ?? 0) + delta);
    },
    mark: () => undo.length,
    returnTo: (mark) => {
      for (const { name, value } of undo.splice(mark).reverse()) totals.set(name, value);
    },
    flush: () => {
      for (const [name, value] of stored)
        if (value !== totals.get(name)) write.run(name, totals.get(name) ?? 0);
      stored.clear();
      undo.length = 0;
    },
    load: () => {
      totals = new Map(all.all().map((row) => [String(row.name), Number(row.value)]));
      stored.clear();
      undo.length = 0;
      for (const name of sources.keys()) if (!totals.has(name)) set(name, 0);
    },
    recount: () => {
      for (const { name, total } of statement(db, countAll).all()) set(String(name), Number(total));
      const packs = `SELECT value FROM ${rowsBelow(indexingKinds.pack, prefixOf('pack'))}`;
      const packed = new Map<string, number>();
      for (const { value } of statement(db, packs).iterate())
        for (const [kind, rows] of rowsInPack(value as Uint8Array))
          packed.set(`indexing.${kind}`, (packed.get(`indexing.${kind}`) ?? 0) + rows);
      for (const [name, rows] of packed) set(name, (totals.get(name) ?? 0) + rows);
      // A restore has emptied the table.
      for (const name of stored.keys()) stored.set(name, undefined);
    },
  };
}
