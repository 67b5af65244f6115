/**
 * Finds files by their words, their meaning or both. Every hit is joined with the catalog's pins,
 * so a removed pin is gone from the results before its derived rows are.
 */
import type { DatabaseSync } from 'node:sqlite';
import { statement } from '../../catalog/query.ts';
import { type IndexRecord, indexGet } from '../../catalog/query-index.ts';
import type { FileFilter, FileQuery, Hit } from '../api.ts';
import { fuseByRank, matchOf, onePerFile, sumScores, wordBreak } from '../plan/ranking.ts';
import { cidIn, collectionOf, idOf, keyOf, numbersIn } from '../plan/rows.ts';
import type { Condition, VectorSpaces } from './vector-spaces.ts';

/** The query's embedding. */
export interface Meaning {
  readonly model: string;
  readonly vector: Float32Array;
  readonly similarityMin: number;
}

/** A hit whose snippet has yet to be made. */
interface Found extends Omit<Hit, 'snippet'> {
  snippet(): string;
}

/** Each ranking is this long before they are fused. */
const rankedMax = 100;
/** A file has many sections and chunks, so more of those are read. */
const sectionsMax = 2000;
const chunksMax = 400;
const snippetWords = 32;
const snippetCharactersMax = 300;

/** A pin's own part has no media type. It takes that of the file at its root. */
const mediaType = `coalesce(parts.media_type, (SELECT media_type FROM parts AS root
  WHERE root.cid = parts.cid AND root.path = '' AND root.media_type IS NOT NULL))`;
const columns = `parts.id, parts.cid, parts.path, pins.name, ${mediaType} AS type`;
const withPin = 'parts CROSS JOIN pins ON pins.cid = parts.cid';

function conditionOf({ mediaType: type, labels }: FileFilter): Condition {
  const pairs = labels.map((label) => /^([^=]*)(?:=(.*))?$/s.exec(label)?.slice(1));
  return {
    sql: `($type IS NULL
        OR $type IN (${mediaType}, substr(${mediaType}, 1, length($type) - 1) || '*'))
      AND NOT EXISTS (SELECT 1 FROM json_each($labels) AS wanted WHERE NOT EXISTS (
        SELECT 1 FROM json_each(pins.labels) AS label WHERE label.key = wanted.value ->> 0
          AND label.value = coalesce(wanted.value ->> 1, label.value)))`,
    args: { type: type?.toLowerCase() ?? null, labels: JSON.stringify(pairs) },
  };
}

function foundIn(row: Record<string, unknown>, score: number, snippet: () => string): Found {
  const [cid, path] = [String(row.cid), String(row.path)];
  const name = path.split('/').at(-1) || String(row.name);
  return { cid, path, name, mediaType: row.type as string | null, score, snippet };
}

function byWords(db: DatabaseSync, query: FileQuery): Found[] {
  const match = matchOf(query.words);
  if (match === null) return [];
  const { sql, args } = conditionOf(query);
  const ranked = (table: 'texts' | 'names'): Found[] => {
    const snippet = statement(
      db,
      `SELECT snippet(${table}, 0, '', '', '…', ${snippetWords}) AS text FROM ${table}
       WHERE ${table} MATCH ? AND rowid = ?`,
    );
    const rows = statement(
      db,
      `SELECT ${columns}, -rank AS score FROM ${table} CROSS JOIN ${withPin}
       WHERE ${table} MATCH $match AND parts.id = ${table}.rowid AND ${sql}
       ORDER BY rank LIMIT ${sectionsMax}`,
    ).iterate({ ...args, match });
    const files = new Map<string, Found>();
    for (const row of rows) {
      const text = () => String(snippet.get(match, BigInt(row.id as number))?.text ?? '');
      const file = `${row.cid}/${row.path}`;
      if (!files.has(file)) files.set(file, foundIn(row, Number(row.score), text));
      if (files.size >= Math.max(rankedMax, query.limit)) break;
    }
    return [...files.values()];
  };
  return sumScores([ranked('texts'), ranked('names')]);
}

/** The start of the chunk that a vector was made from. */
function chunkText(db: DatabaseSync, id: number): string {
  const row = statement(
    db,
    "SELECT key, fields ->> 'start' AS start FROM sources JOIN vectors USING (id) WHERE id = ?",
  ).get(id);
  const key = String(row?.key);
  const section = keyOf('text', idOf(cidIn(key), ...numbersIn(key).slice(0, 2)));
  const found = indexGet(db, { index: 'content_metadata', key: section }) as IndexRecord | null;
  return String(found?.value.body ?? '').slice(Number(row?.start));
}

function byMeaning(db: DatabaseSync, spaces: VectorSpaces, query: FileQuery, meaning: Meaning) {
  const { model, vector, similarityMin } = meaning;
  const space = spaces
    .list()
    .find((each) => each.collection === collectionOf(model) && each.dimensions === vector.length);
  if (space === undefined) return null;
  const { sql, args } = conditionOf(query);
  const where = {
    sql: `EXISTS (SELECT 1 FROM ${withPin} WHERE parts.id = vectors.id AND ${sql})`,
    args,
  };
  const partOf = statement(db, `SELECT ${columns} FROM ${withPin} WHERE parts.id = ?`);
  const chunks = spaces.nearest(space, { vector, count: chunksMax, exact: false, where });
  return onePerFile(
    chunks.flatMap(({ id, score }) => {
      const row = score < similarityMin ? undefined : partOf.get(id);
      return row === undefined ? [] : [foundIn(row, score, () => chunkText(db, id))];
    }),
  );
}

function tidy(snippet: string): string {
  const text = snippet.replaceAll(wordBreak, '').replace(/\s+/g, ' ').trim();
  if (text.length <= snippetCharactersMax) return text;
  return `${text
    .slice(0, snippetCharactersMax)
    .toWellFormed()
    .replace(/ \S{0,30}$/, '')}…`;
}

/** Uses only the words if there is no `meaning`, or no vector of its model. */
export function findFiles(
  db: DatabaseSync,
  spaces: VectorSpaces,
  query: FileQuery,
  meaning: Meaning | null,
): { mode: FileQuery['mode']; hits: Hit[] } {
  const similar = meaning === null ? null : byMeaning(db, spaces, query, meaning);
  const mode = similar === null ? 'text' : query.mode;
  const lists = [mode === 'semantic' ? null : byWords(db, query), similar].flatMap((list) =>
    list === null ? [] : [list.slice(0, Math.max(rankedMax, query.limit))],
  );
  const ranked = mode === 'hybrid' ? fuseByRank(lists) : lists.flat();
  const hits = ranked
    .slice(0, query.limit)
    .map((hit) => ({ ...hit, snippet: tidy(hit.snippet()) }));
  return { mode, hits };
}
