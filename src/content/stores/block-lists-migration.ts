/**
 * Migrates a content.sqlite whose links are missing or may be incomplete, when it is opened.
 *
 * - Releases up to 0.3.0 kept a list of blocks for each pin, in the table `pin_blocks`. Those up to
 *   0.2.0 left out what lies below a block whose bytes had occurred under another codec.
 * - Release 0.4.0 made links of the lists, but took a folder of empty files for a leaf.
 *
 * So the pins that can have links are queued again. Their attempts hash what is stored, record its
 * links and fetch what is missing. Meanwhile a collection spares their blocks, as it does for any
 * unfinished pin.
 */
import type { DatabaseSync } from 'node:sqlite';
import { rawCode, wantedCid } from '../ipld/cid-text.ts';
import { isLinked } from './content-schema.ts';
import {
  doubtedStamp,
  linkedMark,
  migratedLease,
  migratedMark,
  neverLinkedTag,
} from './stored-states.ts';

/** Makes each pin the parent of all blocks in its list, read as bytes. */
const linksFromLists = `
DELETE FROM links;
DELETE FROM nodes;
DELETE FROM loose;
INSERT INTO links SELECT -pin, seq, block * 4 FROM pin_blocks
  WHERE pin IN (SELECT id FROM pins) AND block IN (SELECT id FROM blocks);
INSERT INTO nodes SELECT DISTINCT child, 0, 1, ${doubtedStamp} FROM links;
INSERT INTO loose SELECT id, ${neverLinkedTag} FROM blocks b WHERE NOT ${isLinked('b.id')};`;

const queueAgain = `
DROP TRIGGER IF EXISTS older_release;
DROP TABLE IF EXISTS pin_blocks;
UPDATE nodes SET stamp = ${doubtedStamp} WHERE stamp > ${doubtedStamp};
UPDATE pins SET state = 'queued', attempts = 0, next_try_ms = 0
  WHERE state = 'pinned' AND can_have_links(cid);
UPDATE pins SET next_try_ms = ${linkedMark} WHERE state = 'pinned';
DELETE FROM holds WHERE holder = ${migratedLease};
INSERT INTO holds VALUES (${migratedLease}, ${migratedMark});`;

/** A pin of a codec that is no longer accepted keeps the blocks of its list. */
const canHaveLinks = (cid: unknown): number =>
  Number((wantedCid(String(cid))?.code ?? rawCode) !== rawCode);

export function migrateBlockLists(file: DatabaseSync): void {
  const mark = file.prepare('SELECT block FROM holds WHERE holder = ?').get(migratedLease)?.block;
  if (mark === migratedMark) return;
  const table = file.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'pin_blocks'").get();
  const hasLists = mark === undefined && table !== undefined;
  file.function('can_have_links', canHaveLinks);
  file.exec(`BEGIN IMMEDIATE; ${hasLists ? linksFromLists : ''} ${queueAgain} COMMIT`);
}
