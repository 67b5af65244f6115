/** Reads a node's catalog from its disk. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { present } from '#base/assert.ts';

function openCatalog(data: string): DatabaseSync {
  const pattern = join(data, 'catalog/catalog-*.sqlite');
  const [path] = globSync(pattern).sort((a, b) => b.localeCompare(a, 'en', { numeric: true }));
  return new DatabaseSync(present(path, 'a catalog'), { readOnly: true, timeout: 10_000 });
}

/** The number of rows in each table of the catalog in this data folder. */
export function catalogRowsIn(data: string): Record<string, number> {
  using db = openCatalog(data);
  const tables = db
    .prepare("SELECT name FROM pragma_table_list WHERE type = 'table' AND name NOT LIKE 'sqlite%'")
    .all();
  const rowsOf = (table: unknown) =>
    Number(db.prepare(`SELECT count(*) AS n FROM ${table}`).get()?.n);
  return Object.fromEntries(tables.map(({ name }) => [name, rowsOf(name)]));
}

export function pinnedCidsIn(data: string): string[] {
  using db = openCatalog(data);
  return db
    .prepare('SELECT cid FROM pins')
    .all()
    .map(({ cid }) => String(cid));
}
