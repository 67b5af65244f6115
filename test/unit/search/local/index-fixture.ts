/** The search index over a real catalog file, in this process. */
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { VectorQuery } from '#search/api.ts';
import { findFiles } from '#search/find-files.ts';
import { catchUp, readPack, unreadPacks } from '#search/local/catch-up.ts';
import { openIndexDatabase } from '#search/local/database.ts';
import { createDerive } from '#search/local/derive.ts';
import { createFileLists } from '#search/local/file-lists.ts';
import { findNeighbors, findPath } from '#search/local/graph-query.ts';
import { createPackFeed } from '#search/local/pack-feed.ts';
import { readText } from '#search/local/text-query.ts';
import { createTotals } from '#search/local/totals.ts';
import { findVectors } from '#search/local/vector-query.ts';
import { createVectorSpaces } from '#search/local/vector-spaces.ts';
import { decodePack } from '#search/packs/format.ts';
import * as usearch from '#search-libraries/usearch';
import { createCatalogFile, withDefaults } from '../../../search-conformance/fixture.ts';

export function setUp(native: typeof usearch | null = usearch, hasFiles = true) {
  const { dir, catalogPath, catalog, apply, packs, reader, propose } = createCatalogFile();
  const location = { dir: join(dir, 'search'), epoch: 'e', hasFiles };
  const open = () => {
    const db = openIndexDatabase(location, catalogPath);
    const spaces = createVectorSpaces(db, native, location.dir);
    return { db, spaces, derive: createDerive(db, spaces, hasFiles) };
  };
  let index = open();
  let fromIndex = 0;
  onTestFinished(() => index.db.close());
  const feed = createPackFeed({
    read: packs.read,
    unread: async (after) => unreadPacks(index.db, after),
    unpack: async (key, bytes) => readPack(index.db, index.derive, key, await decodePack(bytes)),
  });
  const sync = async (rows: string[] | null) => {
    const toIndex = catalog.appliedIndex();
    await catchUp(index.db, index.derive, { catalogPath, fromIndex, toIndex, rows }, hasFiles);
    await feed.feed();
    fromIndex = toIndex;
  };
  return {
    location,
    packs,
    reader,
    catalog,
    propose,
    feed,
    apply,
    rowsOf: (table: string) => index.db.prepare(`SELECT count(*) AS n FROM ${table}`).get()?.n,
    spaces: () => index.spaces,
    write: async (...commands: SimpleCommand[]) => {
      apply(commands);
      await sync(catalog.changedRows());
    },
    /** Applies `later` after the index was told of `commands`, and before it reads them. */
    writeAhead: async (commands: SimpleCommand[], later: SimpleCommand[]) => {
      apply(commands);
      const changed = catalog.changedRows();
      apply(later);
      await sync(changed);
    },
    restart: async (meanwhile = () => {}) => {
      index.db.close();
      meanwhile();
      index = open();
      await sync(null);
    },
    ...withDefaults({
      files: (query, meaning) =>
        findFiles((...asked) => createFileLists(index.db, index.spaces, ...asked), query, meaning),
      text: async (query) => readText(index.db, query),
      vectors: async (query) => findVectors(index.db, index.spaces, query),
    }),
    vectors: (vector: number[], more: Partial<VectorQuery> = {}) =>
      findVectors(index.db, index.spaces, { vector, limit: 10, exact: false, filter: {}, ...more }),
    neighbors: (node: string, more = {}) =>
      findNeighbors(index.db, { node, depth: 1, direction: 'out', limit: 100, ...more }),
    path: (from: string, to: string, more = {}) =>
      findPath(index.db, { from, to, depth: 10, direction: 'out', ...more }),
    totals: () => createTotals(index.db, index.spaces, location.dir)(),
  };
}
