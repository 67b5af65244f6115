/** The search index over a real catalog file, in this process. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { onTestFinished } from 'vitest';
import * as usearch from '#native/usearch';
import { openCatalog } from '../../../../src/catalog/catalog.ts';
import type { FileQuery, VectorQuery } from '../../../../src/search/api.ts';
import { catchUp } from '../../../../src/search/local/catch-up.ts';
import { openIndexDatabase } from '../../../../src/search/local/database.ts';
import { createDerive } from '../../../../src/search/local/derive.ts';
import { findFiles, type Meaning } from '../../../../src/search/local/file-query.ts';
import { findNeighbors, findPath } from '../../../../src/search/local/graph-query.ts';
import { createTotals } from '../../../../src/search/local/totals.ts';
import { findVectors } from '../../../../src/search/local/vector-query.ts';
import { createVectorSpaces } from '../../../../src/search/local/vector-spaces.ts';
import type { SimpleCommand } from '../../../../src/wire/command.ts';
import { createLogWriter, sessionA } from '../../catalog/log-writer.ts';

export function setUp(native: typeof usearch | null = usearch) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-search-'));
  const catalogPath = join(dir, 'catalog.sqlite');
  const catalogDb = new DatabaseSync(catalogPath);
  catalogDb.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
  const catalog = openCatalog(catalogDb);
  const log = createLogWriter();
  catalog.apply([log.open(sessionA)]);
  const location = { dir: join(dir, 'search'), epoch: 'e' };
  const open = () => {
    const db = openIndexDatabase(location, catalogPath);
    const spaces = createVectorSpaces(db, native, location.dir);
    return { db, spaces, derive: createDerive(db, spaces) };
  };
  let index = open();
  let fromIndex = 0;
  onTestFinished(() => {
    index.db.close();
    catalogDb.close();
    rmSync(dir, { recursive: true });
  });
  const apply = (commands: SimpleCommand[]) => {
    for (let at = 0; at < commands.length; at += 1000)
      catalog.apply([log.command({ type: 'batch', commands: commands.slice(at, at + 1000) })]);
  };
  const sync = async (rows: string[] | null) => {
    const toIndex = catalog.appliedIndex();
    await catchUp(index.db, index.derive, { catalogPath, fromIndex, toIndex, rows });
    fromIndex = toIndex;
  };
  return {
    location,
    apply,
    spaces: () => index.spaces,
    write: async (...commands: SimpleCommand[]) => {
      apply(commands);
      await sync(catalog.changedRows());
    },
    restart: async (meanwhile = () => {}) => {
      index.db.close();
      meanwhile();
      index = open();
      await sync(null);
    },
    files: (words: string, more: Partial<FileQuery> = {}, meaning: Meaning | null = null) =>
      findFiles(
        index.db,
        index.spaces,
        { words, mode: 'hybrid', limit: 10, labels: [], ...more },
        meaning,
      ),
    vectors: (vector: number[], more: Partial<VectorQuery> = {}) =>
      findVectors(index.db, index.spaces, { vector, limit: 10, exact: false, filter: {}, ...more }),
    neighbors: (node: string, more = {}) =>
      findNeighbors(index.db, { node, depth: 1, direction: 'out', limit: 100, ...more }),
    path: (from: string, to: string, more = {}) =>
      findPath(index.db, { from, to, depth: 10, direction: 'out', ...more }),
    totals: () => createTotals(index.db, index.spaces, location.dir)(),
  };
}
