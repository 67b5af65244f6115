/** The vectors of one space in one block of memory, for exact search. */
import { dot } from '../plan/vectors.ts';

/** The package usearch; null where it is not installed. */
export type Usearch = typeof import('#search-libraries/usearch') | null;

export interface VectorMatrix {
  add(id: number, vector: Float32Array): void;
  remove(id: number): void;
  /** The ids of the `count` nearest vectors. */
  nearest(query: Float32Array, count: number): number[];
}

export function createVectorMatrix(
  usearch: Usearch,
  dimensions: number,
  size: number,
): VectorMatrix {
  let numbers = new Float32Array(Math.max(size, 16) * dimensions);
  const ids: number[] = [];
  const slots = new Map<number, number>();

  function nearestSlots(query: Float32Array, count: number): number[] {
    if (usearch === null) {
      const scores = ids.map((_, slot) => dot(query, numbers, slot * dimensions));
      return [...ids.keys()].sort((a, b) => (scores[b] ?? 0) - (scores[a] ?? 0)).slice(0, count);
    }
    const all = numbers.subarray(0, ids.length * dimensions);
    const { keys } = usearch.exactSearch(all, query, dimensions, count, usearch.MetricKind.IP, 0);
    return Array.from(keys, Number);
  }

  return {
    add: (id, vector) => {
      if ((ids.length + 1) * dimensions > numbers.length) {
        const larger = new Float32Array(Math.ceil(ids.length * 1.25) * dimensions);
        larger.set(numbers);
        numbers = larger;
      }
      numbers.set(vector, ids.length * dimensions);
      slots.set(id, ids.push(id) - 1);
    },
    remove: (id) => {
      const slot = slots.get(id);
      if (slot === undefined) return;
      slots.delete(id);
      const moved = ids.pop() as number;
      if (moved === id) return;
      numbers.copyWithin(slot * dimensions, ids.length * dimensions, (ids.length + 1) * dimensions);
      ids[slot] = moved;
      slots.set(moved, slot);
    },
    nearest: (query, count) =>
      nearestSlots(query, Math.min(count, ids.length)).map((slot) => ids[slot] as number),
  };
}
