/**
 * The table `pin_blocks`, in which releases up to 0.3.0 keep the ordered block list of each pin. It
 * is kept up to date for as long as such a release may open the store again. Since that release
 * ignores the links, they are made anew from the lists at every start.
 *
 * Afterwards a view takes the table's name. An older release then refuses the store; with an empty
 * table it would delete every block.
 */
import type { DatabaseSync } from 'node:sqlite';
import { isLinked, linkedMark } from '../content-schema.ts';

const listSchema = `
CREATE TABLE IF NOT EXISTS pin_blocks (
  pin INTEGER NOT NULL,
  seq INTEGER NOT NULL,
  block INTEGER NOT NULL,
  PRIMARY KEY (pin, seq)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS pin_blocks_block ON pin_blocks (block);`;
export const noLists = "CREATE VIEW pin_blocks AS SELECT 'this store needs release 0.4 or later'";
export const typeOfLists = "SELECT type FROM sqlite_schema WHERE name = 'pin_blocks'";

/**
 * Makes each pin the parent of all its blocks, read as bytes. That is final for a CID without
 * links, which begins with `bafk`. list-conversion.ts reads the links of the others.
 */
const linksFromLists = `
DELETE FROM links;
DELETE FROM nodes;
DELETE FROM loose;
INSERT INTO links SELECT -pin, seq, block * 4 FROM pin_blocks
  WHERE pin IN (SELECT id FROM pins) AND block IN (SELECT id FROM blocks);
INSERT INTO nodes SELECT child, 0, 1, max(state = 'pinned')
  FROM links CROSS JOIN pins ON id = -parent GROUP BY child;
INSERT INTO loose SELECT id, 0 FROM blocks b WHERE NOT ${isLinked('b.id')};
UPDATE pins SET next_try_ms = iif(cid GLOB 'bafk*', ${linkedMark}, -1)
  WHERE state = 'pinned' AND (cid GLOB 'bafk*') <> (next_try_ms = ${linkedMark});`;

/** Prepares a file that was just opened. `keepsLists` matters only to a new one. */
export function importLists(file: DatabaseSync, keepsLists: boolean): void {
  const type = file.prepare(typeOfLists).get()?.type;
  if (type === 'table') file.exec(`BEGIN IMMEDIATE; ${listSchema} ${linksFromLists} COMMIT`);
  else if (type === undefined) file.exec(keepsLists ? listSchema : noLists);
}
