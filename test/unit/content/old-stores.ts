/** Changes a stopped embedded store into what a release up to 0.3.0 would have left. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { embeddedBlocks, rowFileIn } from '../../e2e/stored-blocks.ts';

/** Releases up to 0.2.0 stored every block as a file. */
export function turnRowsIntoFiles(dir: string): void {
  using db = new DatabaseSync(rowFileIn(dir));
  for (const { key, data } of db.prepare('SELECT key, data FROM blocks').all()) {
    const path = embeddedBlocks(dir).pathOf(String(key));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, data as Uint8Array);
  }
  db.exec('DELETE FROM blocks');
}

/** Gives each pin a list of its blocks in place of the links. `more` is run afterwards. */
export function turnLinksIntoLists(dir: string, more = ''): void {
  using db = new DatabaseSync(join(dir, 'content.sqlite'));
  db.exec(`
    CREATE TABLE pin_blocks (pin, seq, block, PRIMARY KEY (pin, seq)) WITHOUT ROWID;
    WITH RECURSIVE below (pin, id) AS (
      SELECT id, -id FROM pins UNION SELECT pin, child FROM below JOIN links ON parent = id)
    INSERT INTO pin_blocks SELECT pin, row_number() OVER (PARTITION BY pin) - 1, block
      FROM (SELECT DISTINCT pin, id >> 2 AS block FROM below WHERE id > 0 AND id < 1 << 40);
    DELETE FROM links; DELETE FROM nodes; DELETE FROM loose; DELETE FROM holds;
    UPDATE pins SET next_try_ms = -1;
    ${more}`);
}
