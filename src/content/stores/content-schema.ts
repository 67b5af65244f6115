/** The tables of content.sqlite, and what makes a file differ from them. */
import { DatabaseSync } from 'node:sqlite';

export const schema = `
CREATE TABLE IF NOT EXISTS blocks (
  id INTEGER PRIMARY KEY,
  key TEXT NOT NULL UNIQUE,
  bytes INTEGER NOT NULL
) STRICT;
CREATE TABLE IF NOT EXISTS pins (
  id INTEGER PRIMARY KEY,
  cid TEXT NOT NULL UNIQUE,
  state TEXT NOT NULL,
  since_ms REAL NOT NULL,
  attempts INTEGER NOT NULL DEFAULT 0,
  next_try_ms REAL NOT NULL DEFAULT 0,
  bytes_done INTEGER NOT NULL DEFAULT 0,
  bytes_total INTEGER,
  blocks INTEGER NOT NULL DEFAULT 0,
  last_error TEXT
) STRICT;
CREATE INDEX IF NOT EXISTS pins_due ON pins (state, next_try_ms);
CREATE TABLE IF NOT EXISTS pin_blocks (
  pin INTEGER NOT NULL,
  seq INTEGER NOT NULL,
  block INTEGER NOT NULL,
  PRIMARY KEY (pin, seq)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS pin_blocks_block ON pin_blocks (block);
CREATE TABLE IF NOT EXISTS holds (
  holder INTEGER NOT NULL,
  block INTEGER NOT NULL,
  PRIMARY KEY (holder, block)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS holds_block ON holds (block);
CREATE TABLE IF NOT EXISTS found (one INTEGER PRIMARY KEY, since_ms REAL NOT NULL) STRICT;
`;

/** Finds a list that has lost or gained blocks, although its table and index agree. */
export const contradictions = `
SELECT 'the block list of ' || cid || ' has the wrong length' FROM pins
WHERE state = 'pinned' AND blocks <> (SELECT count(*) FROM pin_blocks WHERE pin = pins.id)`;

const columnsOf = (db: DatabaseSync): string =>
  JSON.stringify(
    db
      .prepare(
        `SELECT list.name AS "table", wr, strict, info.* FROM pragma_table_list AS list,
         pragma_table_info(list.name) AS info WHERE list.schema = 'main'
         AND list.name IN ('blocks', 'pins', 'pin_blocks', 'holds', 'found') ORDER BY 1, cid`,
      )
      .all(),
  );

/** SQLite stores a schema as text, in which a flipped bit may leave another valid one. */
export function hasOwnColumns(db: DatabaseSync): boolean {
  using model = new DatabaseSync(':memory:');
  model.exec(schema);
  return columnsOf(db) === columnsOf(model);
}
