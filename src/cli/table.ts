/**
 * Formats tables, sizes and ages. Control characters in cells are replaced, because names come from
 * other machines and must not control the terminal.
 */
import { columns, labelled, linesWithin, widthOf } from './terminal.ts';

export { sizeOf } from '#base/words.ts';

const unprintable = /\p{Cc}|\p{Cf}/gu;

export const clean = (text: string): string => text.replace(unprintable, '?');

type Cell = string | number | null | undefined;

interface Column {
  readonly heading: string;
  readonly cells: readonly string[];
  readonly isNumeric: boolean;
  readonly width: number;
}

const gap = '  ';
/** Text that is broken into narrower lines than this reads badly. */
const brokenColumnsMin = 24;

const widthOfAll = (shown: readonly Column[]): number =>
  shown.reduce((sum, { width }) => sum + width + gap.length, -gap.length);

/** Whether the cell can be broken at its spaces into lines of this width. */
const breaksInto = (cell: string, width: number): boolean =>
  cell.split(' ').every((word) => widthOf(word) <= width);

/** The column at no more than `width`, or null if it does not read well there. */
function narrowed(column: Column, width: number, isKey: boolean): Column | null {
  if (width < brokenColumnsMin) return null;
  const { heading, cells } = column;
  if (isKey) {
    const widths = cells.map(widthOf).filter((one) => one <= width);
    return { ...column, width: widths.reduce((a, b) => Math.max(a, b), heading.length) };
  }
  const unbroken = cells.filter((cell) => !breaksInto(cell, width));
  return unbroken.length * 2 < cells.length ? { ...column, width } : null;
}

/**
 * Fits the columns into `limit`. The optional ones are left out first. Then the widest is narrowed,
 * or else moves below the rows. The column `key` names the rows, and stays. No cell is cut short.
 */
function layoutOf(all: readonly Column[], key: string, optional: readonly string[], limit: number) {
  let shown = [...all];
  const below: Column[] = [];
  for (const heading of optional)
    if (widthOfAll(shown) > limit) shown = shown.filter((column) => column.heading !== heading);
  const widestOf = (some: readonly Column[]) => some.reduce((a, b) => (b.width > a.width ? b : a));
  while (widthOfAll(shown) > limit && shown.length > 1) {
    const widest = widestOf(shown);
    const width = widest.width - (widthOfAll(shown) - limit);
    const narrow = narrowed(widest, width, widest.heading === key);
    if (narrow !== null)
      return { shown: shown.map((one) => (one === widest ? narrow : one)), below };
    const moved = widestOf(shown.filter(({ heading }) => heading !== key));
    shown = shown.filter((column) => column !== moved);
    below.push(moved);
  }
  return { shown, below };
}

/** One row, which takes several lines if a cell is wider than its column. */
function rowText(shown: readonly Column[], cellOf: (column: Column) => string): string {
  const broken = shown.map((column) => {
    const cell = cellOf(column);
    return widthOf(cell) > column.width ? linesWithin(cell, column.width) : [cell];
  });
  const lineAt = (_: unknown, line: number): string => {
    const parts = shown.map(({ width, isNumeric }, i) => {
      const part = broken[i]?.[line] ?? '';
      const padding = ' '.repeat(Math.max(0, width - widthOf(part)));
      return isNumeric ? padding + part : part + padding;
    });
    return `${parts.join(gap).trimEnd()}\n`;
  };
  return Array.from({ length: Math.max(...broken.map(({ length }) => length)) }, lineAt).join('');
}

/**
 * Rows under their headings; numbers are aligned to the right. On a narrow terminal the `optional`
 * columns are left out, in their order.
 */
export function tableOf(
  headings: readonly string[],
  rows: readonly (readonly Cell[])[],
  optional: readonly string[] = [],
): string {
  const all = headings.map((heading, i): Column => {
    const cells = rows.map((row) => clean(String(row[i] ?? '-')));
    const width = cells.reduce((most, cell) => Math.max(most, widthOf(cell)), heading.length);
    const isNumeric = rows.length > 0 && rows.every((row) => typeof row[i] === 'number');
    return { heading, cells, isNumeric, width };
  });
  const key = headings.includes('NAME') ? 'NAME' : (headings[0] ?? '');
  const { shown, below } = layoutOf(all, key, optional, columns() ?? Number.POSITIVE_INFINITY);
  const moved = all.filter((column) => below.includes(column));
  const lines = rows.map((_, at) => {
    const cellOf = ({ cells }: Column): string => cells[at] ?? '';
    // A name is not broken at its spaces: a long one takes a line of its own, above its row.
    const above = shown.filter((one) => one.heading === key && widthOf(cellOf(one)) > one.width);
    const long = shown.filter((one) => one.heading !== key && !breaksInto(cellOf(one), one.width));
    const more = [...long, ...moved].map((column) => {
      const label = `${gap}${column.heading.toLowerCase()}: `;
      const cell = cellOf(column);
      return cell === '' || cell === '-' ? '' : labelled(label, label.length, cell);
    });
    const row = rowText(shown, (one) => ([...above, ...long].includes(one) ? '' : cellOf(one)));
    return [...above.map((one) => `${cellOf(one)}\n`), row === '\n' ? '' : row, ...more].join('');
  });
  return rowText(shown, ({ heading }) => heading) + lines.join('');
}

export function ageOf(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return '-';
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}

/** The age of a node's replica; null if it has not caught up since the start. */
export const stalenessText = (staleMs: number | null): string =>
  staleMs === null ? 'age unknown' : `as of ${ageOf(staleMs)} ago`;

/** `a, b and 3 more`. */
export function firstOf(names: readonly string[], shownMax: number): string {
  const more = names.length - shownMax;
  return names.slice(0, shownMax).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** The tables that have rows. */
export const filledTables = (...tables: Parameters<typeof tableOf>[]): string[] =>
  tables.filter(([, rows]) => rows.length > 0).map((table) => tableOf(...table));
