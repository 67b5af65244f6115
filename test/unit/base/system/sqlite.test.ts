/** How SQLite files are opened. */
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openDatabase } from '#base/system/sqlite.ts';

test("syncs flush the drive's cache, which on macOS they do only on request", () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-sqlite-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  using db = openDatabase(join(dir, 'some.sqlite'));
  expect(db.prepare('PRAGMA fullfsync').get()).toEqual({ fullfsync: 1 });
});

test('every database that is written and kept is opened that way', () => {
  const src = join(import.meta.dirname, '../../../../src');
  const opensFile = /new Database(Sync)?\((?!':memory:'|''|.*readOnly: true)/;
  const files = globSync('**/*.ts', { cwd: src }).filter((file) =>
    opensFile.test(readFileSync(join(src, file), 'utf8')),
  );
  // The lock of the data folder holds no data.
  expect(files.sort()).toEqual(['base/system/sqlite.ts', 'cluster/datadir/data-folder.ts']);
});

test.each([
  'SELECT n FROM numbers LIMIT ?',
  'SELECT n FROM numbers WHERE n = ?1',
  'SELECT a.n FROM numbers a JOIN numbers b ON b.rowid = a.n WHERE a.n IS ?',
])('compiles only once: %s', (sql) => {
  using db = openDatabase(':memory:');
  db.exec(`CREATE TABLE numbers (n); INSERT INTO numbers VALUES (1), (2);
    CREATE INDEX twos ON numbers (n) WHERE n = 2`);
  const authorize = vi.fn(() => 0);
  db.setAuthorizer(authorize);
  const statement = db.prepare(sql);
  authorize.mockClear();
  expect(statement.all(1)).toEqual([{ n: 1 }]);
  expect(authorize).not.toHaveBeenCalled();
});
