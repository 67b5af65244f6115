/**
 * Stores vectors and finds the nearest ones. A space holds the vectors of one collection that have
 * the same dimensions. Candidates come from its graph or its matrix, and are always scored again
 * from the stored float32 numbers.
 */
import type { DatabaseSync, SQLInputValue } from 'node:sqlite';
import { setImmediate as yieldToEvents } from 'node:timers/promises';
import { statement } from '#cluster/catalog/query.ts';
import { bytesOfVector, dot, floatsOf } from '../plan/vectors.ts';
import { openVectorGraph, type Space, type VectorGraph } from './vector-graph.ts';
import { createVectorMatrix, type Usearch, type VectorMatrix } from './vector-matrix.ts';

/**
 * An SQL condition on a row of `vectors`, with named parameters. Its text is fixed in the source.
 */
export interface Condition {
  readonly sql: string;
  readonly args: Readonly<Record<string, SQLInputValue>>;
}

export interface Nearest {
  readonly id: number;
  readonly score: number;
}

export interface NearestQuery {
  readonly vector: Float32Array;
  readonly count: number;
  readonly exact: boolean;
  readonly where: Condition | null;
}

export interface VectorSpaces {
  add(id: number, collection: string, vector: Float32Array, fields: object): void;
  remove(id: number): void;
  /** The spaces that have vectors. The first of each collection is its largest. */
  list(): Space[];
  nearest(space: Space, query: NearestQuery): Nearest[];
  backlog(space: Space): number;
  /** Adds all new vectors to the graphs, in steps between which other work runs. */
  buildGraphs(): Promise<void>;
  save(): void;
}

/** A smaller space is searched exactly, which takes about a millisecond. */
const graphSizeMin = 5000;
const growStep = 64;
/** Exact search of a larger space reads from disk. */
const matrixBytesMax = 1024 ** 3;

export function createVectorSpaces(db: DatabaseSync, usearch: Usearch, dir: string): VectorSpaces {
  const matrices = new Map<number, VectorMatrix>();
  const graphs = new Map<number, VectorGraph>();
  const order = 'ORDER BY collection, size DESC, dimensions';
  const list = (): Space[] =>
    statement(db, `SELECT * FROM spaces WHERE size > 0 ${order}`).all() as unknown as Space[];

  function graphOf(space: Space): VectorGraph | null {
    if (usearch === null || space.size < graphSizeMin) return null;
    if (!graphs.has(space.id)) graphs.set(space.id, openVectorGraph(db, usearch, dir, space));
    return graphs.get(space.id) ?? null;
  }

  function matrixOf({ id, dimensions, size }: Space): VectorMatrix | null {
    if (size * dimensions * 4 > matrixBytesMax) matrices.delete(id);
    else if (!matrices.has(id)) {
      const matrix = createVectorMatrix(usearch, dimensions, size);
      for (const row of statement(db, 'SELECT id, vector FROM vectors WHERE space = ?').iterate(id))
        matrix.add(Number(row.id), floatsOf(row.vector as Uint8Array));
      matrices.set(id, matrix);
    }
    return matrices.get(id) ?? null;
  }

  function best(among: Condition, { vector, count, where }: NearestQuery): Nearest[] {
    const sql = `SELECT id, vector FROM vectors WHERE ${among.sql} AND ${where?.sql ?? 'TRUE'}`;
    const rows = statement(db, sql).iterate({ ...among.args, ...where?.args });
    const scored = Array.from(rows, (row) => ({
      id: Number(row.id),
      score: dot(vector, floatsOf(row.vector as Uint8Array)),
    }));
    return scored.sort((a, b) => b.score - a.score).slice(0, count);
  }

  function nearest(space: Space, query: NearestQuery): Nearest[] {
    const graph = query.exact ? null : graphOf(space);
    const isApproximate = graph?.grow(growStep) === true;
    const source = isApproximate ? graph : matrixOf(space);
    // Extra candidates make up for int8's rounding, and for those that the condition rejects.
    const extra = query.where !== null ? 300 : isApproximate ? 30 : 0;
    // usearch reads an array's buffer from its start, and an array that came by IPC is a view.
    const ids = source?.nearest(query.vector.slice(), Math.ceil(query.count * 1.25) + extra) ?? [];
    const candidates = 'id IN (SELECT value FROM json_each($ids))';
    const found = best({ sql: candidates, args: { ids: JSON.stringify(ids) } }, query);
    if (found.length >= Math.min(query.count, space.size)) return found;
    return best({ sql: 'space = $space', args: { space: space.id } }, query);
  }

  return {
    list,
    nearest,
    add: (id, collection, vector, fields) => {
      const grown = statement(
        db,
        `INSERT INTO spaces (collection, dimensions, size, saved_id) VALUES (?, ?, 1, 0)
         ON CONFLICT DO UPDATE SET size = size + 1 RETURNING id`,
      ).get(collection, vector.length);
      const space = Number(grown?.id);
      const insert = statement(db, 'INSERT INTO vectors VALUES (?, ?, ?, ?)');
      insert.get(id, space, JSON.stringify(fields), bytesOfVector(vector));
      matrices.get(space)?.add(id, vector);
    },
    remove: (id) => {
      const row = statement(db, 'DELETE FROM vectors WHERE id = ? RETURNING space').get(id);
      if (row === undefined) return;
      const space = Number(row.space);
      statement(db, 'UPDATE spaces SET size = size - 1 WHERE id = ?').get(space);
      matrices.get(space)?.remove(id);
      graphs.get(space)?.remove(id);
    },
    backlog: (space) => graphOf(space)?.backlog() ?? 0,
    buildGraphs: async () => {
      for (const space of list()) {
        const graph = graphOf(space);
        while (graph?.grow(growStep) === false) await yieldToEvents();
        graph?.save(space.size / 10);
      }
    },
    save: () => {
      for (const graph of graphs.values()) graph.save(1);
    },
  };
}
