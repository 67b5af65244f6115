/** Answers a query by a user's own vector. */
import type { DatabaseSync } from 'node:sqlite';
import { AgentError } from '../../base/error.ts';
import { statement } from '../../catalog/query.ts';
import { decode as decodeCbor } from '../../wire/cbor.ts';
import { isReserved } from '../../wire/reserved-keys.ts';
import type { VectorHit, VectorQuery } from '../api.ts';
import { defaultCollection, unitVector } from '../plan/vectors.ts';
import type { Condition, VectorSpaces } from './vector-spaces.ts';

const namesShown = 20;

/** Every field equals the wanted value, or is a list that contains it. Nothing here becomes SQL. */
function conditionOf(filter: VectorQuery['filter']): Condition | null {
  const pathOf = (field: string): string =>
    ['$', ...field.split('.').map((name) => JSON.stringify(name))].join('.');
  const wanted = Object.entries(filter).map(([field, value]) => [pathOf(field), value]);
  if (wanted.length === 0) return null;
  return {
    sql: `NOT EXISTS (SELECT 1 FROM json_each($filter) AS wanted WHERE NOT EXISTS (
      SELECT 1 FROM json_each(vectors.fields, wanted.value ->> 0) AS field
      WHERE typeof(field.key) <> 'text' AND field.atom IS wanted.value ->> 1
        AND field.type = json_type(wanted.value, '$[1]')))`,
    args: { filter: JSON.stringify(Object.values(wanted)) },
  };
}

export function findVectors(
  db: DatabaseSync,
  spaces: VectorSpaces,
  query: VectorQuery,
): VectorHit[] {
  const vector = unitVector(query.vector);
  if (typeof vector === 'string') throw new AgentError('bad-request', `vector: ${vector}`);
  const { collection = defaultCollection, limit, exact } = query;
  const all = spaces.list();
  const space = all.find((each) => each.collection === collection);
  if (space === undefined) {
    const names = [...new Set(all.map((each) => each.collection))];
    if (query.collection === undefined && names.every(isReserved)) return [];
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
  const rowOf = statement(
    db,
    'SELECT key, value FROM sources CROSS JOIN index_rows USING (type, key) WHERE id = ?',
  );
  const where = conditionOf(query.filter);
  return spaces.nearest(space, { vector, count: limit, exact, where }).flatMap(({ id, score }) => {
    const row = rowOf.get(id);
    if (row === undefined) return [];
    const value = decodeCbor(row.value as Uint8Array) as VectorHit['value'];
    return [{ key: String(row.key), score: Math.max(-1, Math.min(1, score)), value }];
  });
}
