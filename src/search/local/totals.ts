/** Counts what the search index holds. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { statement } from '../../catalog/query.ts';
import type { IndexTotals } from '../api.ts';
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

export function createTotals(
  db: DatabaseSync,
  spaces: VectorSpaces,
  dir: string,
): () => IndexTotals {
  let graph = { totals: { nodes: 0, edges: 0 }, untilMs: 0 };

  /** Counting a large graph takes seconds, so it gets at most a twentieth of the time. */
  function cachedGraphTotals(): IndexTotals['graph'] {
    const begunMs = performance.now();
    if (begunMs < graph.untilMs) return graph.totals;
    const totals = graphTotals(db);
    const tookMs = performance.now() - begunMs;
    graph = { totals, untilMs: tookMs < 100 ? 0 : begunMs + tookMs * 20 };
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
      graph: cachedGraphTotals(),
      bytes: readdirSync(dir).reduce((sum, name) => sum + sizeOf(name), 0),
    };
  };
}
