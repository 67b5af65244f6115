/** The tables of content.sqlite, and what makes a file differ from them. */
import { DatabaseSync } from 'node:sqlite';
import { firstSpan, isLostSql } from './stored-states.ts';

/** block-links.ts explains the tables of links, and stored-states.ts decodes the numbers. */
export const schema = `
CREATE TABLE IF NOT EXISTS blocks (
  id INTEGER PRIMARY KEY,
  key TEXT NOT NULL UNIQUE,
  bytes INTEGER NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS blocks_lost ON blocks (id) WHERE ${isLostSql};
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
CREATE TABLE IF NOT EXISTS nodes (
  id INTEGER PRIMARY KEY,
  links INTEGER NOT NULL,
  weight INTEGER NOT NULL,
  stamp INTEGER NOT NULL
) STRICT;
CREATE TABLE IF NOT EXISTS links (
  parent INTEGER NOT NULL,
  seq INTEGER NOT NULL,
  child INTEGER NOT NULL,
  PRIMARY KEY (parent, seq)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS links_child ON links (child);
CREATE TABLE IF NOT EXISTS loose (block INTEGER PRIMARY KEY, collection INTEGER NOT NULL) STRICT;
CREATE TABLE IF NOT EXISTS stamps (
  one INTEGER PRIMARY KEY,
  floor INTEGER NOT NULL,
  pass INTEGER NOT NULL,
  pass_id TEXT NOT NULL
) STRICT;
CREATE TABLE IF NOT EXISTS holds (
  holder INTEGER NOT NULL,
  block INTEGER NOT NULL,
  PRIMARY KEY (holder, block)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS holds_block ON holds (block);
CREATE TABLE IF NOT EXISTS leases (
  cid TEXT PRIMARY KEY,
  name TEXT NOT NULL,
  at_index INTEGER NOT NULL,
  epoch TEXT NOT NULL
) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS found (one INTEGER PRIMARY KEY, since_ms REAL NOT NULL) STRICT;
`;

/** Repeats can make a small DAG's tree larger than any number. No challenge picks beyond this. */
export const weightMax = 2 ** 40;

/** The condition that a pin needs the block with this row number. */
export const isLinked = (block: string): string =>
  `EXISTS (SELECT 1 FROM links WHERE child BETWEEN ${block} * 4 AND ${block} * 4 + 3)`;

/** The nodes of the block with the key `?1` and all parents above them, as the table `above`. */
export const aboveBlock = (passes = 'TRUE'): string => `WITH RECURSIVE above (id) AS (
  SELECT n.id FROM blocks b JOIN nodes n ON n.id BETWEEN b.id * 4 AND b.id * 4 + 3 WHERE key = ?1
  UNION SELECT parent FROM above CROSS JOIN nodes USING (id) CROSS JOIN links ON child = id
  WHERE ${passes})`;

/** The parent `?1` and the nodes below it, as the table `below`. */
export const belowParent = (passes = 'TRUE'): string => `WITH RECURSIVE below (id) AS (
  SELECT ?1 UNION SELECT child FROM below CROSS JOIN links ON parent = below.id
  CROSS JOIN nodes ON nodes.id = child WHERE ${passes})`;

/** Finds links that were lost or gained, although each table agrees with its indexes. */
export const contradictions = `
SELECT 'the pin ' || cid || ' has lost its blocks' FROM pins WHERE state = 'pinned' AND blocks >
  (SELECT total(weight) FROM links CROSS JOIN nodes ON nodes.id = child WHERE parent = -pins.id)
UNION ALL SELECT 'node ' || id || ' does not match its links' FROM nodes n
  WHERE NOT EXISTS (SELECT 1 FROM links WHERE child = n.id)
  OR id < ${firstSpan} AND NOT EXISTS (SELECT 1 FROM blocks WHERE id = n.id >> 2)
  OR (links, weight) <> (SELECT count(*), min(${weightMax}, (n.id < ${firstSpan}) + total(c.weight))
    FROM links CROSS JOIN nodes c ON c.id = child WHERE parent = n.id)
UNION ALL SELECT 'block ' || key || ' is neither needed nor loose' FROM blocks b
  WHERE NOT ${isLinked('b.id')} AND NOT EXISTS (SELECT 1 FROM loose WHERE block = b.id)`;

const columnsOf = (db: DatabaseSync): string =>
  JSON.stringify(
    db
      .prepare(
        `SELECT list.name AS "table", wr, strict, info.* FROM pragma_table_list AS list,
         pragma_table_info(list.name) AS info WHERE list.schema = 'main' AND list.name IN
         ('blocks', 'pins', 'nodes', 'links', 'loose', 'stamps', 'holds', 'found', 'leases')
         ORDER BY 1, cid`,
      )
      .all(),
  );

/** SQLite stores a schema as text, in which a flipped bit may leave another valid one. */
export function hasOwnColumns(db: DatabaseSync): boolean {
  using model = new DatabaseSync(':memory:');
  model.exec(schema);
  return columnsOf(db) === columnsOf(model);
}
