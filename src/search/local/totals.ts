/** Counts what the search index holds. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { above, prefixOf } from '#base/wire/reserved-keys.ts';
import { treeSearched } from '#cluster/catalog/pins/tree.ts';
import { statement } from '#cluster/catalog/query.ts';
import type { IndexTotals } from '../api.ts';
import { partsWithPins } from './layers.ts';
import type { VectorSpaces } from './vector-spaces.ts';

const rowsShown = 20;

/** A node is an end of an edge, or a row of `knowledge_graph` that is no edge. */
function graphTotals(db: DatabaseSync): IndexTotals['graph'] {
  const row = statement(
    db,
    `SELECT (SELECT count(*) FROM edges) AS edges, count(*) AS nodes FROM (
       SELECT source FROM edges UNION SELECT target FROM edges UNION
       SELECT key FROM index_rows AS here WHERE type = 'knowledge_graph' AND NOT EXISTS (
         SELECT 1 FROM sources JOIN edges USING (id)
         WHERE sources.type = here.type AND sources.key = here.key)
       ORDER BY 1)`,
  ).get();
  return { nodes: Number(row?.nodes), edges: Number(row?.edges) };
}

const filePrefix = prefixOf('file');

/** The files that a search looks at. A file that failed has a row of that kind with the same id. */
export function currentFiles(db: DatabaseSync): number {
  const sql = `SELECT count(*) AS n FROM sources CROSS JOIN ${partsWithPins}
    WHERE sources.type = 'content_metadata' AND sources.key > ? AND sources.key < ?
      AND parts.id = sources.id AND pins.cid NOT IN (SELECT value FROM json_each(?))
      AND NOT EXISTS (SELECT 1 FROM index_rows AS failed WHERE failed.type = sources.type
        AND failed.key = '${prefixOf('failed')}' || substr(sources.key, ${filePrefix.length + 1}))`;
  const folded = JSON.stringify(treeSearched(db, {}).folded);
  return Number(statement(db, sql).get(filePrefix, above(filePrefix), folded)?.n);
}

export function createTotals(
  db: DatabaseSync,
  spaces: VectorSpaces,
  dir: string,
): () => IndexTotals {
  let counted = { totals: { graph: { nodes: 0, edges: 0 }, files: 0 }, untilMs: 0 };

  /** Counting a large index takes seconds, so it gets at most a twentieth of the time. */
  function cachedCounts(): Pick<IndexTotals, 'graph' | 'files'> {
    const begunMs = performance.now();
    if (begunMs < counted.untilMs) return counted.totals;
    const totals = { graph: graphTotals(db), files: currentFiles(db) };
    const tookMs = performance.now() - begunMs;
    counted = { totals, untilMs: tookMs < 100 ? 0 : begunMs + tookMs * 20 };
    return totals;
  }

  return () => {
    const all = spaces.list();
    const searched = all.filter((space, at) => space.collection !== all[at - 1]?.collection);
    const others = all.filter((space) => !searched.includes(space));
    const broken = statement(db, 'SELECT key, error FROM unusable JOIN sources USING (id) LIMIT ?');
    const inSpace = statement(
      db,
      'SELECT key FROM vectors JOIN sources USING (id) WHERE space = ? LIMIT ?',
    );
    const misfits = others.slice(0, rowsShown).flatMap(({ id, collection, dimensions }) => {
      const error = `it has ${dimensions} dimensions, unlike most of collection '${collection}'`;
      return inSpace.all(id, rowsShown).map(({ key }) => ({ key, error }));
    });
    const brokenCount = Number(statement(db, 'SELECT count(*) AS n FROM unusable').get()?.n);
    const sizeOf = (name: string): number =>
      statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0;
    return {
      collections: searched.map((space) => ({
        name: space.collection,
        dimensions: space.dimensions,
        vectors: space.size,
        backlog: spaces.backlog(space),
      })),
      unusable: {
        count: others.reduce((sum, { size }) => sum + size, brokenCount),
        rows: [...broken.all(rowsShown), ...misfits]
          .slice(0, rowsShown)
          .map(({ key, error }) => ({ key: String(key), error: String(error) })),
      },
      ...cachedCounts(),
      bytes: readdirSync(dir).reduce((sum, name) => sum + sizeOf(name), 0),
    };
  };
}
