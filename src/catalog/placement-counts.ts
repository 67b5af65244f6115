/**
 * The derived table `placements`, which counts the pins of each placement (placements.ts). A
 * transaction sums its changes in memory and writes them before it commits.
 *
 * `pack_placements` counts those of them that belong to packs.
 *
 * The table is outside the schema version, so that release 0.1.0 can still open the catalog. That
 * release does not update it, so `meta` notes the digest of the state that was counted.
 */
import type { DatabaseSync } from 'node:sqlite';
import { isPackPin } from '../wire/reserved-keys.ts';
import { isPackPinSql } from './packs.ts';
import type { PinRow } from './schema.ts';

type Key = Pick<PinRow, 'name' | 'peers' | 'copies_min' | 'copies_max'>;

/** Each table with the pins that it counts. */
const tables = Object.entries({ placements: 'TRUE', pack_placements: isPackPinSql });

const definitions = tables.map(
  ([table]) => `CREATE TABLE IF NOT EXISTS ${table} (peers TEXT NOT NULL,
    copies_min INTEGER NOT NULL, copies_max INTEGER NOT NULL, pins INTEGER NOT NULL,
    PRIMARY KEY (peers, copies_min, copies_max)) WITHOUT ROWID, STRICT`,
);
const countAll = tables
  .map(
    ([table, condition]) => `DELETE FROM ${table}; INSERT INTO ${table}
      SELECT peers, copies_min, copies_max, count(*) FROM pins WHERE ${condition} GROUP BY 1, 2, 3`,
  )
  .join(';');
const noteCounted = "REPLACE INTO meta SELECT 'placements', value FROM meta WHERE key = 'digest'";
const isCounted = `SELECT (SELECT value FROM meta WHERE key = 'digest')
  IS (SELECT value FROM meta WHERE key = 'placements') AS yes`;

export interface PlacementCounts {
  add(pin: Key, delta: 1 | -1): void;
  /** A position to return to when a batch is refused; 0 discards all unwritten changes. */
  mark(): number;
  returnTo(mark: number): void;
  /** Writes the changes. Call it after the new digest has been written. */
  flush(): void;
  recount(): void;
}

/** Creates or recounts the table if another release has used the database. */
function ensureCounted(db: DatabaseSync): void {
  const exists = db.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?');
  if (tables.every(([table]) => exists.get(table)) && db.prepare(isCounted).get()?.yes === 1)
    return;
  db.exec(`BEGIN IMMEDIATE; ${definitions.join(';')}; ${countAll}; ${noteCounted}; COMMIT`);
}

interface Change {
  readonly pin: Key;
  readonly delta: number;
}

function writerOf(db: DatabaseSync, table: string): (changes: readonly Change[]) => void {
  const change = db.prepare(
    `INSERT INTO ${table} VALUES (?, ?, ?, ?) ON CONFLICT DO UPDATE SET pins = pins + ?4`,
  );
  const removeEmpty = db.prepare(
    `DELETE FROM ${table} WHERE (peers, copies_min, copies_max, pins) = (?, ?, ?, 0)`,
  );
  const nameOf = ({ pin }: Change): string => `${pin.copies_min} ${pin.copies_max} ${pin.peers}`;
  return (changes) => {
    for (const group of Map.groupBy(changes, nameOf).values()) {
      const sum = group.reduce((total, { delta }) => total + delta, 0);
      const [first] = group;
      if (first === undefined || sum === 0) continue;
      const { peers, copies_min: min, copies_max: max } = first.pin;
      change.run(peers, min, max, sum);
      if (sum < 0) removeEmpty.run(peers, min, max);
    }
  };
}

export function createPlacementCounts(db: DatabaseSync): PlacementCounts {
  ensureCounted(db);
  const writeAll = writerOf(db, 'placements');
  const writePacks = writerOf(db, 'pack_placements');
  const note = db.prepare(noteCounted);
  const changes: Change[] = [];

  return {
    add: (pin, delta) => void changes.push({ pin, delta }),
    mark: () => changes.length,
    returnTo: (mark) => {
      changes.length = mark;
    },
    flush: () => {
      const unwritten = changes.splice(0);
      writeAll(unwritten);
      writePacks(unwritten.filter(({ pin }) => isPackPin(pin)));
      note.run();
    },
    recount: () => {
      changes.length = 0;
      db.exec(countAll);
    },
  };
}
