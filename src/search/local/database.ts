/**
 * The SQLite file of this node's search index, with the catalog attached read-only. Everything in
 * it follows from the catalog and its packs, so a file that is damaged, or from another format or
 * epoch, is deleted.
 */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { pathToFileURL } from 'node:url';
import { openDatabase } from '#base/system/sqlite.ts';
import { findDefect, isSmallDatabase } from '#base/system/sqlite-defect.ts';
import { statement } from '#cluster/catalog/query.ts';
import { holds } from '../plan/query.ts';

/** Raise it with any change of the schema, or of what is derived from a row. */
const format = 5;
/**
 * The terms come from plan/words.ts, and FTS5 only splits them at spaces. Not `contentless_delete`:
 * with it, deleted rows stay in BM25's totals, so scores would depend on a node's history.
 */
const terms = "words, word_parts, content='', tokenize='ascii'";

/**
 * `sources` lists the rows and pins that have been read. Its id is the id in all other tables. Its
 * `pack` is the key of the pack that the row came from. A row that has left the log for a pack that
 * is still `unread` has the CID of its pin there, and that CID is in `moving`. The last three
 * tables are those of layers.ts.
 */
const schema = `
CREATE TABLE progress (name TEXT PRIMARY KEY, value ANY) STRICT;
CREATE TABLE sources (id INTEGER PRIMARY KEY AUTOINCREMENT, type TEXT NOT NULL, key TEXT NOT NULL,
  version INTEGER NOT NULL, pack TEXT, UNIQUE (type, key)) STRICT;
CREATE INDEX sources_by_pack ON sources (pack) WHERE pack IS NOT NULL;
CREATE TABLE unread (key TEXT PRIMARY KEY) WITHOUT ROWID, STRICT;
CREATE TABLE moving (cid TEXT PRIMARY KEY) WITHOUT ROWID, STRICT;
CREATE TABLE parts (id INTEGER PRIMARY KEY, cid TEXT NOT NULL, path TEXT NOT NULL, media_type TEXT,
  is_plain INTEGER) STRICT;
CREATE INDEX parts_of_root ON parts (cid) WHERE path = '' AND media_type IS NOT NULL;
CREATE INDEX parts_of_file ON parts (cid, path);
CREATE TABLE bodies (id INTEGER PRIMARY KEY, terms_in TEXT NOT NULL, body TEXT NOT NULL) STRICT;
CREATE VIRTUAL TABLE names USING fts5 (${terms});
CREATE VIRTUAL TABLE texts USING fts5 (${terms});
CREATE VIRTUAL TABLE vocabulary USING fts5vocab (texts, row);
CREATE TABLE spaces (id INTEGER PRIMARY KEY, collection TEXT NOT NULL, dimensions INTEGER NOT NULL,
  size INTEGER NOT NULL, saved_id INTEGER NOT NULL, UNIQUE (collection, dimensions)) STRICT;
CREATE TABLE vectors (id INTEGER PRIMARY KEY, space INTEGER NOT NULL, fields TEXT NOT NULL,
  vector BLOB NOT NULL) STRICT;
CREATE INDEX vectors_by_space ON vectors (space);
CREATE TABLE unusable (id INTEGER PRIMARY KEY, error TEXT NOT NULL) STRICT;
CREATE TABLE edges (id INTEGER PRIMARY KEY, source TEXT NOT NULL, target TEXT NOT NULL,
  type TEXT NOT NULL) STRICT;
CREATE INDEX edges_out ON edges (source, type, target);
CREATE INDEX edges_in ON edges (target, type, source);
CREATE TABLE layers (cid TEXT PRIMARY KEY, base TEXT NOT NULL) WITHOUT ROWID, STRICT;
CREATE INDEX layers_by_base ON layers (base);
CREATE TABLE replaced (cid TEXT, path TEXT, PRIMARY KEY (cid, path)) WITHOUT ROWID, STRICT;
CREATE TABLE views (source TEXT, pin TEXT, depth INTEGER NOT NULL, PRIMARY KEY (source, pin))
  WITHOUT ROWID, STRICT;
CREATE INDEX views_by_pin ON views (pin, depth);
`;

export interface IndexLocation {
  readonly dir: string;
  /** Log indexes of different epochs do not compare. */
  readonly epoch: string;
  /** False if another engine indexes the files. The users' vectors and the graph remain. */
  readonly hasFiles: boolean;
}

const fileIn = (dir: string): string => join(dir, 'index.sqlite');

export const isDeleted = ({ dir }: IndexLocation): boolean => !existsSync(fileIn(dir));

export const discard = ({ dir }: IndexLocation): void =>
  rmSync(dir, { recursive: true, force: true });

export const storedProgressOf = (db: DatabaseSync, name: string): unknown =>
  statement(db, 'SELECT value FROM progress WHERE name = ?').get(name)?.value;

export function setProgress(db: DatabaseSync, name: string, value: string | number): void {
  statement(db, 'REPLACE INTO progress VALUES (?, ?)').get(name, value);
}

export function inTransaction<T>(db: DatabaseSync, work: () => T): T {
  db.exec('BEGIN');
  try {
    const result = work();
    db.exec('COMMIT');
    return result;
  } finally {
    if (db.isTransaction) db.exec('ROLLBACK');
  }
}

function connect(dir: string): DatabaseSync {
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  return openDatabase(fileIn(dir), { timeout: 10_000 });
}

/** A damaged index may give wrong answers and no error. A large one is not read for that. */
const isWhole = ({ dir }: IndexLocation): boolean =>
  !isSmallDatabase(fileIn(dir)) || findDefect({ path: fileIn(dir) }) === null;

function isCurrent(db: DatabaseSync, origin: string): boolean {
  try {
    return storedProgressOf(db, 'origin') === origin;
  } catch {
    return false;
  }
}

export function openIndexDatabase(location: IndexLocation, catalogPath: string): DatabaseSync {
  // A deletion must compute the same terms as the insertion, and they depend on Unicode's tables.
  const origin = `${format} ${process.versions.unicode} ${location.epoch}`;
  if (!isDeleted(location) && !isWhole(location)) discard(location);
  let db = connect(location.dir);
  if (!isCurrent(db, origin)) {
    db.close();
    discard(location);
    db = connect(location.dir);
    db.exec('PRAGMA page_size = 16384; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL');
    inTransaction(db, () => {
      db.exec(schema);
      setProgress(db, 'origin', origin);
    });
  }
  db.exec(`PRAGMA synchronous = NORMAL; PRAGMA cache_size = -32000; PRAGMA temp_store = MEMORY;
    PRAGMA journal_size_limit = 67108864`);
  db.function('holds', { deterministic: true }, (text, pattern) =>
    Number(holds(String(text), String(pattern))),
  );
  db.prepare('ATTACH ? AS catalog').run(`${pathToFileURL(catalogPath).href}?mode=ro`);
  db.exec('PRAGMA catalog.cache_size = -16000');
  return db;
}
