/**
 * A pin that was made in another system keeps its date in a reserved label. The catalog's own
 * column has the time of the log entry, and releases that applied it differently would diverge.
 */
import type { Ms } from '#base/brand.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';

type Labels = Readonly<Record<string, string>>;

export const dateLabel = `${reservedPrefix}created`;

/** When the pin was made. `enteredAtMs` is when it entered the catalog. */
export function createdAtMsOf(labels: Labels, enteredAtMs: Ms): Ms {
  const text = labels[dateLabel] ?? '';
  return /^\d{1,14}$/.test(text) ? Math.min(Number(text), enteredAtMs) : enteredAtMs;
}

const dateTextSql = `(labels ->> '$."${dateLabel}"')`;

/** `createdAtMsOf` for a row of `pins`. Labels without a date are not parsed. */
export const createdAtMsSql = `CASE WHEN instr(labels, '"${dateLabel}"') > 0
  AND length(${dateTextSql}) BETWEEN 1 AND 14 AND ${dateTextSql} NOT GLOB '*[^0-9]*'
  THEN min(CAST(${dateTextSql} AS REAL), created_at_ms) ELSE created_at_ms END`;

/** The labels that replace `old`, with its date. */
export function withDateOf(old: Labels | undefined, labels: Labels): Labels {
  const date = old?.[dateLabel];
  return date === undefined ? labels : { ...labels, [dateLabel]: date };
}
