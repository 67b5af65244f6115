/**
 * The derived table `placement_counts`, which counts the pins of each placement (placements.ts),
 * and how many of them belong to packs. A transaction sums its changes in memory and writes them
 * before it commits.
 *
 * The table is outside the schema version, and a catalog of an earlier release may lack it or
 * have left it behind, so `meta` notes the digest of the state that was counted.
 */
import type { DatabaseSync } from 'node:sqlite';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { isPackPinSql } from '../index/packs.ts';
import { ruleSql, ruleTextOf } from '../pins/pin-labels.ts';
import type { PinRow } from '../storage/schema.ts';

type Key = Pick<PinRow, 'name' | 'peers' | 'copies_min' | 'copies_max' | 'labels'>;

/** Release 0.2.0 had a table `placements`. */
const definition = `DROP TABLE IF EXISTS placements; DELETE FROM meta WHERE key = 'placements';
  CREATE TABLE IF NOT EXISTS placement_counts (peers TEXT NOT NULL, copies_min INTEGER NOT NULL,
    copies_max INTEGER NOT NULL, rule TEXT NOT NULL, pins INTEGER NOT NULL, packs INTEGER NOT NULL,
    PRIMARY KEY (peers, copies_min, copies_max, rule)) WITHOUT ROWID, STRICT`;
const countAll = `DELETE FROM placement_counts; INSERT INTO placement_counts
  SELECT peers, copies_min, copies_max, ${ruleSql}, count(*), sum(${isPackPinSql})
  FROM pins GROUP BY 1, 2, 3, 4`;
const noteCounted = `REPLACE INTO meta
  SELECT 'placement_counts', value FROM meta WHERE key = 'digest'`;
const isCounted = `SELECT (SELECT value FROM meta WHERE key = 'digest')
  IS (SELECT value FROM meta WHERE key = 'placement_counts') AS yes`;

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
  const exists = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'placement_counts'").get();
  if (exists && db.prepare(isCounted).get()?.yes === 1) return;
  db.exec(`BEGIN IMMEDIATE; ${definition}; ${countAll}; ${noteCounted}; COMMIT`);
}

interface Change {
  readonly pin: Key;
  readonly delta: number;
}

const sumOf = (changes: readonly Change[]): number =>
  changes.reduce((total, { delta }) => total + delta, 0);

const placementOf = ({ pin }: Change): string =>
  `${pin.copies_min} ${pin.copies_max} ${pin.peers} ${ruleTextOf(pin.labels)}`;

export function createPlacementCounts(db: DatabaseSync): PlacementCounts {
  ensureCounted(db);
  const change = db.prepare(
    `INSERT INTO placement_counts VALUES (?, ?, ?, ?, ?, ?)
     ON CONFLICT DO UPDATE SET pins = pins + ?5, packs = packs + ?6`,
  );
  const removeEmpty = db.prepare(
    `DELETE FROM placement_counts
     WHERE (peers, copies_min, copies_max, rule, pins) = (?, ?, ?, ?, 0)`,
  );
  const note = db.prepare(noteCounted);
  const changes: Change[] = [];

  function write(group: readonly Change[]): void {
    const pins = sumOf(group);
    const packs = sumOf(group.filter(({ pin }) => isPackPin(pin)));
    const pin = group[0]?.pin;
    if (pin === undefined || (pins === 0 && packs === 0)) return;
    const key = [pin.peers, pin.copies_min, pin.copies_max, ruleTextOf(pin.labels)];
    change.run(...key, pins, packs);
    if (pins < 0) removeEmpty.run(...key);
  }

  return {
    add: (pin, delta) => void changes.push({ pin, delta }),
    mark: () => changes.length,
    returnTo: (mark) => {
      changes.length = mark;
    },
    flush: () => {
      for (const group of Map.groupBy(changes.splice(0), placementOf).values()) write(group);
      note.run();
    },
    recount: () => {
      changes.length = 0;
      db.exec(countAll);
    },
  };
}
