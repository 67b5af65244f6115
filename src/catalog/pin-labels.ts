/**
 * A pin's rule, and the pin that it replaces, are stored among its labels, so they are written and
 * removed with it and need no new schema. The rule is a list, which no user's label can be.
 */
import type { CidText } from '../base/brand.ts';
import type { Rule } from '../wire/pin-rule.ts';
import { reservedPrefix } from '../wire/reserved-keys.ts';

type Labels = Readonly<Record<string, string>>;

const ruleLabel = `${reservedPrefix}on`;
export const replacesLabel = `${reservedPrefix}replaces`;
const ruleMark = `"${ruleLabel}":[`;

/** The rule of a row of `pins` as JSON, in SQL. */
export const ruleSql = `iif(instr(labels, '${ruleMark}'), labels -> '$."${ruleLabel}"', '[]')`;

export interface StoredLabels {
  readonly labels: Labels;
  /** Absent if the pin may be on any node. */
  readonly on?: Rule;
  readonly replaces?: CidText;
}

export function parseLabels(text: string): StoredLabels {
  if (!text.includes(reservedPrefix)) return { labels: JSON.parse(text) };
  const { [replacesLabel]: replaces, ...rest } = JSON.parse(text);
  const { [ruleLabel]: on, ...labels } = rest;
  const own = Array.isArray(on) ? { labels, on } : { labels: rest };
  return replaces === undefined ? own : { ...own, replaces };
}

/** The same text as `ruleSql` gives. */
export const ruleTextOf = (labels: string): string =>
  labels.includes(ruleMark) ? JSON.stringify(parseLabels(labels).on ?? []) : '[]';

/** The labels as they are stored: sorted, and with the rule if there is one. */
export function labelsText(labels: Labels, on: Rule): string {
  const all = on.length === 0 ? labels : { ...labels, [ruleLabel]: [...new Set(on)].sort() };
  const pairs = Object.entries(all).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify(Object.fromEntries(pairs));
}
