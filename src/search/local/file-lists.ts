/**
 * The ranked lists of files from which an answer is made: by terms and by a vector, within the
 * query's filters. Every file is joined with the catalog's pins, so a removed pin is gone from the
 * results before its derived rows are.
 */
import type { DatabaseSync } from 'node:sqlite';
import { createdAtMsSql } from '#cluster/catalog/pins/pin-date.ts';
import { statement } from '#cluster/catalog/query.ts';
import type { FileQuery } from '../api.ts';
import {
  chunksMax,
  type FileLists,
  type Found,
  fileNameOf,
  labelIn,
  rankedMin,
  sectionsMax,
} from '../find-files.ts';
import { chunkCharactersMax } from '../plan/chunks.ts';
import { essentialOf, firstPassOf } from '../plan/max-score.ts';
import type { Clause, ParsedQuery, Phrase } from '../plan/query.ts';
import { onePerFile, sumScores } from '../plan/ranking.ts';
import { cidIn, idOf, keyOf, numbersIn } from '../plan/rows.ts';
import { floatsOf } from '../plan/vectors.ts';
import { partsWithPins } from './layers.ts';
import type { Space } from './vector-graph.ts';
import type { Condition, VectorSpaces } from './vector-spaces.ts';

const tables = ['texts', 'names'] as const;

/** A pin's own part has no media type. It takes that of the file at its root. */
const mediaType = `coalesce(parts.media_type, (SELECT media_type FROM parts AS root
  WHERE root.cid = parts.cid AND root.path = '' AND root.media_type IS NOT NULL))`;
const columns = `parts.id, pins.cid, parts.path, pins.name, ${mediaType} AS type,
  ${createdAtMsSql} AS at_ms`;

/** Each phrase is quoted, so nothing that a user types is syntax. */
function matchOf(clauses: readonly Clause[]): string {
  const quoted = ({ terms, isPrefix }: Phrase): string =>
    `"${terms.join(' ').replaceAll('"', '')}"${isPrefix ? '*' : ''}`;
  return clauses
    .flat()
    .map((all) => `(${all.map(quoted).join(' AND ')})`)
    .join(' OR ');
}

/** Whether the file meets the requirement in the parameters of this name, in any of its parts. */
const meets = (name: string): string =>
  `(parts.cid, parts.path) IN (${tables
    .map(
      (table) => `SELECT own.cid, own.path FROM ${table} CROSS JOIN parts AS own
        WHERE ${table} MATCH $${name} AND own.id = ${table}.rowid AND ($${name}Pattern IS NULL
          OR holds((SELECT body FROM bodies WHERE id = own.id), $${name}Pattern))`,
    )
    .join(' UNION ALL ')})`;

function conditionOf(
  query: FileQuery,
  parsed: Pick<ParsedQuery, 'required' | 'excluded'>,
): Condition {
  const { mediaType: type, labels, within, without = [] } = query;
  const pairs = labels.map(labelIn);
  const filters = [...parsed.required, ...parsed.excluded];
  const tests = filters.map(
    (_, at) => `AND ${at < parsed.required.length ? '' : 'NOT'} ${meets(`filter${at}`)}`,
  );
  const args = filters.flatMap(({ clause, pattern }, at) => [
    [`filter${at}`, matchOf([clause])],
    [`filter${at}Pattern`, pattern],
  ]);
  return {
    sql: `($type IS NULL
        OR $type IN (${mediaType}, substr(${mediaType}, 1, length($type) - 1) || '*'))
      AND ($cid IS NULL OR pins.cid = $cid
        AND ($path = '' OR instr(parts.path || '/', $path || '/') = 1))
      AND ($without = '[]' OR pins.cid NOT IN (SELECT value FROM json_each($without)))
      AND NOT EXISTS (SELECT 1 FROM json_each($labels) AS wanted WHERE NOT EXISTS (
        SELECT 1 FROM json_each(pins.labels) AS label WHERE label.key = wanted.value ->> 0
          AND label.value = coalesce(wanted.value ->> 1, label.value))) ${tests.join(' ')}`,
    args: {
      type: type?.toLowerCase() ?? null,
      cid: within?.cid ?? null,
      path: within?.path ?? '',
      without: JSON.stringify(without),
      labels: JSON.stringify(pairs),
      ...Object.fromEntries(args),
    },
  };
}

function foundIn(row: Record<string, unknown>, score: number): Found<number> {
  const path = String(row.path);
  const pinName = String(row.name);
  return {
    id: Number(row.id),
    cid: String(row.cid),
    path,
    name: fileNameOf(path, pinName),
    pinName,
    pinAtMs: Number(row.at_ms),
    mediaType: row.type as string | null,
    score,
  };
}

const bodyOf = (db: DatabaseSync, id: number): string | undefined =>
  statement(db, 'SELECT body FROM bodies WHERE id = ?').get(id)?.body as string | undefined;

/** The start of the chunk that a vector was made from. */
function chunkText(db: DatabaseSync, id: number): string {
  const row = statement(
    db,
    "SELECT key, fields ->> 'start' AS start FROM sources JOIN vectors USING (id) WHERE id = ?",
  ).get(id);
  if (row === undefined) return '';
  const key = String(row.key);
  const section = statement(
    db,
    "SELECT id FROM sources WHERE type = 'content_metadata' AND key = ?",
  ).get(keyOf('text', idOf(cidIn(key), ...numbersIn(key).slice(0, 2))));
  const start = Number(row.start);
  return bodyOf(db, Number(section?.id ?? 0))?.slice(start, start + chunkCharactersMax) ?? '';
}

export function createFileLists(
  db: DatabaseSync,
  spaces: VectorSpaces,
  query: FileQuery,
  parsed: ParsedQuery,
): FileLists<number> {
  const { sql, args } = conditionOf(query, parsed);
  const filesMax = Math.max(rankedMin, query.limit);

  /** With `among`, only the sections that match it too are scored. */
  function ranked(
    table: (typeof tables)[number],
    match: string,
    pattern: string | null,
    among: string | null = null,
  ): Found<number>[] {
    // The limit keeps the subquery apart, so that only its best rows are joined and filtered.
    const rows = statement(
      db,
      `SELECT ${columns}, score FROM (
         SELECT rowid AS id, -bm25(${table}) AS score FROM ${table} WHERE ${table} MATCH $match
           AND ($among IS NULL OR +rowid IN (SELECT rowid FROM ${table}($among)))
         ORDER BY score DESC LIMIT -1) AS scored CROSS JOIN ${partsWithPins}
       WHERE parts.id = scored.id AND ${sql}
         AND ($pattern IS NULL OR holds((SELECT body FROM bodies WHERE id = parts.id), $pattern))
       ORDER BY score DESC LIMIT ${sectionsMax}`,
    ).iterate({ ...args, match, pattern, among });
    const files = new Map<string, Found<number>>();
    for (const row of rows) {
      const file = `${row.cid}/${row.path}`;
      if (!files.has(file)) files.set(file, foundIn(row, Number(row.score)));
      if (files.size >= filesMax) break;
    }
    return [...files.values()];
  }

  const sectionCount = (): number =>
    Number(statement(db, 'SELECT count(*) AS n FROM texts_docsize').get()?.n);

  /** Ranks the texts without scoring the sections that cannot be among the hits. */
  function rankedTexts(clauses: readonly Clause[]): Found<number>[] {
    const match = matchOf(clauses);
    const alternatives = clauses.flat();
    if (alternatives.length < 2 || alternatives.some((all) => all.length > 1))
      return ranked('texts', match, null);
    const count = statement(db, 'SELECT count(*) AS n FROM texts(?)');
    const phrases = alternatives
      .map((one) => matchOf([[one]]))
      .map((phrase) => ({ phrase, sections: Number(count.get(phrase)?.n) }))
      .sort((a, b) => a.sections - b.sections);
    const withFirst = (taken: number): Found<number>[] => {
      const among = phrases.slice(0, taken).map(({ phrase }) => phrase);
      return ranked('texts', match, null, taken < phrases.length ? among.join(' OR ') : null);
    };
    const taken = firstPassOf(phrases) || phrases.length;
    const found = withFirst(taken);
    if (taken === phrases.length) return found;
    // Fusion uses the whole list, and a search by text only its start.
    const least = found[(query.mode === 'text' ? query.limit : filesMax) - 1]?.score ?? 0;
    const essential = essentialOf(phrases, sectionCount(), least);
    return essential <= taken ? found : withFirst(essential);
  }

  const summed = (...lists: Found<number>[][]): Found<number>[] =>
    sumScores(lists).slice(0, filesMax);

  const spaceOf = (collection: string, dimensions: number): Space | undefined =>
    spaces.list().find((each) => each.collection === collection && each.dimensions === dimensions);

  return {
    byTerms: (clauses) =>
      clauses.length === 0
        ? []
        : summed(rankedTexts(clauses), ranked('names', matchOf(clauses), null)),
    holding: ({ clause, pattern }) =>
      summed(...tables.map((table) => ranked(table, matchOf([clause]), pattern))),
    hasVectors: (collection, dimensions) => spaceOf(collection, dimensions) !== undefined,
    byVector: (collection, vector) => {
      const space = spaceOf(collection, vector.length);
      if (space === undefined) return [];
      const where = {
        sql: `EXISTS (SELECT 1 FROM ${partsWithPins} WHERE parts.id = vectors.id AND ${sql})`,
        args,
      };
      // The operators hold for a file in every pin that shows it, so they are not tested again.
      const { sql: placeSql, args: placeArgs } = conditionOf(query, { required: [], excluded: [] });
      const partOf = statement(
        db,
        `SELECT ${columns} FROM ${partsWithPins} WHERE parts.id = $id AND ${placeSql}`,
      );
      const chunks = spaces.nearest(space, { vector, count: chunksMax, exact: false, where });
      const found = chunks.flatMap(({ id, score }) =>
        partOf.all({ ...placeArgs, id }).map((row) => foundIn(row, score)),
      );
      return onePerFile(found).slice(0, filesMax);
    },
    texts: (ids) => ids.map((id) => bodyOf(db, id) ?? chunkText(db, id)),
    vectors: (ids) =>
      ids.flatMap((id) => {
        const row = statement(db, 'SELECT vector FROM vectors WHERE id = ?').get(id);
        return row === undefined ? [] : [floatsOf(row.vector as Uint8Array)];
      }),
    idfs: (terms) => {
      const sections = sectionCount();
      const holding = statement(db, 'SELECT doc FROM vocabulary WHERE term = ?');
      return terms.map((term) => Math.log(sections / Number(holding.get(term)?.doc ?? sections)));
    },
  };
}
