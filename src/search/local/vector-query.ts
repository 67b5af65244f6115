/** Answers a query by a user's own vector. */
import type { DatabaseSync } from 'node:sqlite';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { isReserved } from '#base/wire/reserved-keys.ts';
import { statement } from '#cluster/catalog/query.ts';
import type { VectorHit, VectorQuery } from '../api.ts';
import { checkVectorQuery, queryVectorOf } from '../plan/vector-query.ts';
import type { Condition, VectorSpaces } from './vector-spaces.ts';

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

/** The catalog has no value for a row that is in a pack, or for one that has just been removed. */
function valueIn(row: Record<string, unknown>): VectorHit['value'] | null {
  if (row.value !== null) return decodeCbor(row.value as Uint8Array) as VectorHit['value'];
  if (!isReserved(String(row.key))) return null;
  const vectorBase64 = Buffer.from(row.vector as Uint8Array).toString('base64');
  return { vectorBase64, ...JSON.parse(String(row.fields)) };
}

export function findVectors(
  db: DatabaseSync,
  spaces: VectorSpaces,
  query: VectorQuery,
): VectorHit[] {
  const { limit, exact } = query;
  const vector = queryVectorOf(query);
  const space = checkVectorQuery(query, spaces.list());
  if (space === null) return [];
  const rowOf = statement(
    db,
    `SELECT key, value, fields, vector FROM sources CROSS JOIN vectors USING (id)
     LEFT JOIN index_rows USING (type, key) WHERE id = ?`,
  );
  const where = conditionOf(query.filter);
  return spaces.nearest(space, { vector, count: limit, exact, where }).flatMap(({ id, score }) => {
    const row = rowOf.get(id);
    const value = row === undefined ? null : valueIn(row);
    if (row === undefined || value === null) return [];
    return [{ key: String(row.key), score: Math.max(-1, Math.min(1, score)), value }];
  });
}
