/** Checks a query by a user's own vector. */
import { AgentError } from '#base/error.ts';
import { isReserved } from '#base/wire/reserved-keys.ts';
import type { VectorQuery } from '../api.ts';
import { defaultCollection, unitVector } from './vectors.ts';

const namesShown = 20;

export function queryVectorOf(query: VectorQuery): Float32Array {
  const vector = unitVector(query.vector);
  if (typeof vector === 'string') throw new AgentError('bad-request', `vector: ${vector}`);
  return vector;
}

/**
 * Returns the first space of the query's collection, or null if the query names none and users
 * have stored no vectors. Throws if there is no such space, or the dimensions differ.
 */
export function checkVectorQuery<Space extends { collection: string; dimensions: number }>(
  query: VectorQuery,
  spaces: readonly Space[],
): Space | null {
  const { collection = defaultCollection, vector } = query;
  const space = spaces.find((each) => each.collection === collection);
  if (space === undefined) {
    const names = [...new Set(spaces.map((each) => each.collection))];
    if (query.collection === undefined && names.every(isReserved)) return null;
    const known = names.slice(0, namesShown).join(', ') || 'none';
    throw new AgentError(
      'bad-request',
      `there is no collection '${collection}'; there are: ${known}`,
    );
  }
  if (space.dimensions !== vector.length)
    throw new AgentError(
      'bad-request',
      `vector: it has ${vector.length} dimensions; ` +
        `collection '${collection}' has ${space.dimensions}`,
    );
  return space;
}
