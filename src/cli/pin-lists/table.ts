/** Reads the pins of a CSV table, whose header names a column of CIDs. */

import { pipeline, Readable } from 'node:stream';
import { CsvError, parse } from 'csv-parse';
import { AgentError } from '#base/error.ts';
import { plural } from '#base/words.ts';
import { type Item, itemOf, type PinLine, readPinValue } from './entry.ts';

const delimiters = [',', ';', '\t', '|'];
/** A spreadsheet may have a title above the header. */
const titleLinesMax = 20;
const rowBytesMax = 100_000;

/** The field that a column fills, by the letters of its title. Most are ipfs-cluster's. */
const columns: Readonly<Record<string, RegExp>> = {
  cid: /^(root|content|ipfs|ipfspin|pin)?(cid|hash)s?$|^contentid(entifier)?(cid)?$/,
  name: /^(pin|file)?name$/,
  replication_factor_min: /^(replication(factor)?)?min$/,
  replication_factor_max: /^(replication(factor)?)?max$/,
  expire_at: /^expires?(at)?$/,
  mode: /^mode$/,
  unpinned: /^(dateunpinned|unpinned(at|on|date))$/,
};

function fieldOf(title: string): string | undefined {
  const letters = title.toLowerCase().replace(/[^a-z0-9]/g, '');
  return Object.keys(columns).find((field) => columns[field]?.test(letters));
}

/** A `hash` beside a column of CIDs is a checksum, and a plain `cid` is meant before any other. */
function fieldsOf(titles: readonly string[]): (string | undefined)[] {
  const fields = titles.map(fieldOf);
  const ranks = titles.map((title, at): number => {
    if (fields[at] !== 'cid') return 0;
    return /^\W*cid\W*$/i.test(title) ? 3 : /hash/i.test(title) ? 1 : 2;
  });
  const best = ranks.reduce((most, rank) => Math.max(most, rank), 0);
  return fields.map((field, at) => (field === 'cid' && ranks[at] !== best ? undefined : field));
}

export interface Header {
  /** The line number, counted from 1. */
  readonly line: number;
  readonly delimiter: string;
}

/**
 * Finds the header in the first lines. A line with a CID ends the search. If that is a row, the
 * line above is a header whose titles are unknown.
 */
export function headerIn(start: string): Header | null {
  const lines = start.split(/\r\n|\n|\r/, titleLinesMax);
  for (const [i, text] of lines.entries()) {
    if (/\b(Qm\w{44}|ba[a-z2-7]{40,})\b/.test(text)) {
      const cellsOf = (line: string | undefined, delimiter: string): number =>
        (line ?? '').split(delimiter).length;
      const delimiter = delimiters.find(
        (each) => cellsOf(text, each) > 1 && cellsOf(text, each) === cellsOf(lines[i - 1], each),
      );
      return delimiter === undefined ? null : { line: i, delimiter };
    }
    const delimiter = delimiters.find((each) => text.split(each).map(fieldOf).includes('cid'));
    if (delimiter !== undefined) return { line: i + 1, delimiter };
  }
  return null;
}

const badCell = (column: string, cell: string, wanted: string): AgentError =>
  new AgentError('bad-request', `${column}: got ${JSON.stringify(cell.slice(0, 40))}. ${wanted}`);

function copiesIn(cell: string, column: string): number {
  if (/^-?\d+(\.0*)?$/.test(cell)) return Number(cell);
  throw badCell(column, cell, 'It takes a whole number of copies');
}

/** Databases write a space before the time, and an offset without a colon or minutes. */
const zonedTime =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d(?:\.\d+)?) ?(?:(Z|UTC)|([+-]\d\d)(?::?(\d\d))?)$/;

function timeIn(cell: string): string {
  const [, date, time, utc, hours, minutes = '00'] = zonedTime.exec(cell) ?? [];
  if (date !== undefined) return `${date}T${time}${utc ? 'Z' : `${hours}:${minutes}`}`;
  throw badCell('expiresAt', cell, 'It takes a time with its zone, such as 2031-03-04T12:00:00Z');
}

/** A stray quote makes one cell of all lines up to the next quote. A text's link is no row. */
const rowsInside = (cell: string): string[] =>
  cell
    .split(/\r\n|[\r\n]/)
    .slice(1)
    .filter((line) => /(^|[,;|\t])\s*(Qm\w{44}|ba\w{50,})\s*([,;|\t]|$)/.test(line));

function readRow(fields: readonly (string | undefined)[], row: readonly string[]): PinLine {
  const cells = row.map((cell) => cell.trim());
  if (cells.every((cell) => cell === '')) return 'blank';
  if (cells.slice(fields.length).some((cell) => cell !== ''))
    throw new AgentError('bad-request', 'it has more cells than the header; quote its text');
  const swallowed = cells.flatMap(rowsInside);
  if (swallowed.length > 0)
    throw new AgentError(
      'bad-request',
      `a quote in this row spans ${plural(swallowed.length, 'line')} with CIDs, and none of ` +
        'these rows is imported; double each quote in a name, and put that name in quotes',
    );
  const pin: Record<string, string | number> = { cid: '' };
  for (const [i, field] of fields.entries()) {
    const cell = cells[i] ?? '';
    if (field === undefined || cell === '') continue;
    if (field.startsWith('replication')) pin[field] = copiesIn(cell, field.slice(-3));
    else pin[field] = field === 'expire_at' ? timeIn(cell) : cell;
  }
  const wasUnpinned = /\d/.test(String(pin.unpinned ?? ''));
  return wasUnpinned ? 'skipped' : readPinValue(pin, Date.now());
}

export async function* tableItems(
  text: AsyncIterable<string>,
  { line: headerLine, delimiter }: Header,
): AsyncGenerator<Item> {
  const parser = parse({
    delimiter,
    from_line: headerLine,
    record_delimiter: ['\r\n', '\n', '\r'],
    max_record_size: rowBytesMax,
    relax_column_count: true,
    relax_quotes: true,
    ltrim: delimiter !== '\t',
    info: true,
  });
  let fields: (string | undefined)[] | null = null;
  try {
    for await (const { record, info } of pipeline(Readable.from(text), parser, () => undefined)) {
      const row = record as string[];
      const line = info.lines as number;
      if (fields !== null) {
        const known = fields;
        yield itemOf(line, () => readRow(known, row));
        continue;
      }
      fields = fieldsOf(row);
      const titlesOf = (titles: string[]): string => titles.join(', ').slice(0, 300);
      if (!fields.includes('cid')) {
        const known = 'name the column of CIDs cid, hash, root cid or content identifier';
        return yield { line, error: `this table has only the titles ${titlesOf(row)}; ${known}` };
      }
      const twice = fields.find((field, i) => field && fields?.indexOf(field) !== i);
      if (twice) return yield { line, error: `two columns give the ${twice}; remove one` };
      const unread = row.filter((title, at) => title.trim() !== '' && fields?.[at] === undefined);
      if (unread.length > 0)
        yield { line, note: `these columns are not read: ${titlesOf(unread)}` };
    }
  } catch (thrown) {
    if (!(thrown instanceof CsvError)) throw thrown;
    yield { line: Number(thrown.lines), error: `the table cannot be read on: ${thrown.message}` };
  }
}
