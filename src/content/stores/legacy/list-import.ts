/**
 * The table `pin_blocks`, in which releases up to 0.3.0 keep the ordered block list of each pin. It
 * is kept up to date for as long as such a release may open the store again. Since that release
 * ignores the links, they are made anew from the lists at every start.
 *
 * Afterwards the table is empty, and such a release would take every block for garbage. But at its
 * start it deletes the negative holds. One of them sets off a trigger, which requeues all pins and
 * holds all blocks. So it hashes the copies again, and lists them.
 */
import type { DatabaseSync } from 'node:sqlite';
import { isLinked } from '../content-schema.ts';
import {
  doubtedStamp,
  firstStamp,
  isUnlinkedSql,
  leavesMark,
  linkedMark,
  listedMark,
  neverLinkedTag,
  noListsLease,
  orphansGcLease,
} from '../stored-states.ts';

const listSchema = `
CREATE TABLE IF NOT EXISTS pin_blocks (
  pin INTEGER NOT NULL,
  seq INTEGER NOT NULL,
  block INTEGER NOT NULL,
  PRIMARY KEY (pin, seq)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS pin_blocks_block ON pin_blocks (block);`;
export const hasNoLists = `SELECT 1 FROM holds WHERE holder = ${noListsLease}`;
/** Release 0.4.0 may finish a conversion that is under way, so its leaves stay unchecked. */
export const endLists = `
DELETE FROM pin_blocks;
CREATE TRIGGER IF NOT EXISTS older_release AFTER DELETE ON holds WHEN old.holder = ${noListsLease}
BEGIN
  UPDATE pins SET state = 'queued', next_try_ms = 0 WHERE state = 'pinned';
  INSERT OR IGNORE INTO holds SELECT ${orphansGcLease}, id FROM blocks;
END;
INSERT INTO holds VALUES (${noListsLease}, iif(
  EXISTS (SELECT 1 FROM pins WHERE ${isUnlinkedSql}),
  ${leavesMark.unchecked}, ${leavesMark.checked}));`;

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
INSERT INTO nodes SELECT child, 0, 1, max(iif(state = 'pinned', ${firstStamp}, ${doubtedStamp}))
  FROM links CROSS JOIN pins ON id = -parent GROUP BY child;
INSERT INTO loose SELECT id, ${neverLinkedTag} FROM blocks b WHERE NOT ${isLinked('b.id')};
UPDATE pins SET next_try_ms = iif(cid GLOB 'bafk*', ${linkedMark}, ${listedMark})
  WHERE state = 'pinned' AND (cid GLOB 'bafk*') <> (next_try_ms = ${linkedMark});`;

/** Prepares a file that was just opened. `keepsLists` matters only to a new one. */
export function importLists(file: DatabaseSync, keepsLists: boolean): void {
  if (file.prepare(hasNoLists).get() !== undefined) return;
  const isNew =
    file.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'pin_blocks'").get() === undefined;
  const change = isNew && !keepsLists ? endLists : linksFromLists;
  file.exec(`BEGIN IMMEDIATE; ${listSchema} ${change} COMMIT`);
}
