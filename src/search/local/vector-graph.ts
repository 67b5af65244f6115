/**
 * The approximate index of one space: an HNSW graph over int8 vectors. It takes the stored vectors
 * in the order of their ids, which are never reused, so one id says how far a saved graph got. It
 * may hold vectors that have been deleted since; the caller reads each candidate again.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { statement } from '#cluster/catalog/query.ts';
import { floatsOf } from '../plan/vectors.ts';
import type { Usearch } from './vector-matrix.ts';

export interface Space {
  readonly id: number;
  readonly collection: string;
  readonly dimensions: number;
  readonly size: number;
  /** The last vector in the saved graph; 0 if none is saved. */
  readonly saved_id: number;
}

export interface VectorGraph {
  /** Takes up to `count` more vectors. Returns true if it then has all. */
  grow(count: number): boolean;
  backlog(): number;
  remove(id: number): void;
  nearest(query: Float32Array, count: number): number[];
  /** Saves it if it has taken at least this many vectors since it was last saved. */
  save(unsavedMin: number): void;
}

/** A saved graph with this many times the space's vectors is mostly outdated, and is rebuilt. */
const sizeRatioMax = 1.25;

export function openVectorGraph(
  db: DatabaseSync,
  usearch: NonNullable<Usearch>,
  dir: string,
  space: Space,
): VectorGraph {
  const fileOf = (lastId: number): string => join(dir, `vectors-${space.id}-${lastId}.usearch`);
  const empty = () =>
    new usearch.Index({
      dimensions: space.dimensions,
      metric: usearch.MetricKind.Cos,
      quantization: usearch.ScalarKind.I8,
      connectivity: 16,
      expansion_add: 128,
      expansion_search: 96,
      multi: false,
    });
  let index = empty();
  let savedId = space.saved_id;
  let lastId = 0;
  let unsaved = 0;
  try {
    const saved = empty();
    saved.load(fileOf(savedId));
    if (saved.size() <= space.size * sizeRatioMax) [index, lastId] = [saved, savedId];
  } catch {
    // A missing or damaged file is rebuilt.
  }
  const newer = 'FROM vectors WHERE space = ? AND id > ?';

  return {
    grow: (count) => {
      const next = statement(db, `SELECT id, vector ${newer} ORDER BY id LIMIT ?`);
      const rows = next.all(space.id, lastId, count);
      if (rows.length === 0) return true;
      const vectors = rows.map(({ vector }) => floatsOf(vector as Uint8Array));
      index.add(
        rows.map(({ id }) => BigInt(id as number)),
        vectors,
        1,
      );
      lastId = Number(rows.at(-1)?.id);
      unsaved += rows.length;
      return rows.length < count;
    },
    backlog: () => Number(statement(db, `SELECT count(*) AS n ${newer}`).get(space.id, lastId)?.n),
    remove: (id) => void index.remove(BigInt(id)),
    nearest: (query, count) => Array.from(index.search(query, count, 1).keys, Number),
    save: (unsavedMin) => {
      if (unsaved < unsavedMin) return;
      index.save(fileOf(lastId));
      statement(db, 'UPDATE spaces SET saved_id = ? WHERE id = ?').get(lastId, space.id);
      if (savedId !== lastId) rmSync(fileOf(savedId), { force: true });
      [savedId, unsaved] = [lastId, 0];
    },
  };
}
