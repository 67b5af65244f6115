/**
 * A pin's rule, its kind, its holders' positions and the pin that it replaces are stored among its
 * labels, so they are written and removed with it and need no new schema. The first three are
 * lists, which no user's label can be.
 */
import type { CidText } from '#base/brand.ts';
import type { StoredKind } from '#base/wire/files/pin-kind.ts';
import type { Rule } from '#base/wire/files/pin-rule.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import type { Positions } from '../replication/positions.ts';

type Labels = Readonly<Record<string, string>>;

const ruleLabel = `${reservedPrefix}on`;
const kindLabel = `${reservedPrefix}kind`;
const positionsLabel = `${reservedPrefix}positions`;
export const replacesLabel = `${reservedPrefix}replaces`;
const ruleMark = `"${ruleLabel}":[`;

/** The rule of a row of `pins` as JSON, in SQL. */
export const ruleSql = `iif(instr(labels, '${ruleMark}'), labels -> '$."${ruleLabel}"', '[]')`;

const kindMark = `"${kindLabel}":[`;

/** Whether a row of `pins` has a stored kind, in SQL. */
export const hasKindSql = `instr(labels, '${kindMark}') > 0`;

/** Whether a row of `pins` is the newest state that edits have made of a name, in SQL. */
export const isHeadSql = `instr(labels, '"head":{"') > 0`;

export interface StoredLabels {
  readonly labels: Labels;
  /** Absent if the pin may be on any node. */
  readonly on?: Rule;
  readonly replaces?: CidText;
  readonly kind?: StoredKind;
  /** Set by an edit. Like the kind, they last until the pin's next `pin.put`. */
  readonly positions?: Positions;
}

export function parseLabels(text: string): StoredLabels {
  if (!text.includes(reservedPrefix)) return { labels: JSON.parse(text) };
  const { [replacesLabel]: replaces, ...labels } = JSON.parse(text);
  function takeList(label: string): never[] | undefined {
    const list = labels[label];
    if (!Array.isArray(list)) return undefined;
    delete labels[label];
    return list as never[];
  }
  const on = takeList(ruleLabel);
  const [kind] = takeList(kindLabel) ?? [];
  const [positions] = takeList(positionsLabel) ?? [];
  return {
    labels,
    ...(on !== undefined && { on }),
    ...(replaces !== undefined && { replaces }),
    ...(kind !== undefined && { kind }),
    ...(positions !== undefined && { positions }),
  };
}

/** The same text as `ruleSql` gives. */
export const ruleTextOf = (labels: string): string =>
  labels.includes(ruleMark) ? JSON.stringify(parseLabels(labels).on ?? []) : '[]';

/** The labels as they are stored: sorted, and with the rule and the kind if there are any. */
export function labelsText(labels: Labels, on: Rule, kind?: StoredKind): string {
  const all = {
    ...labels,
    ...(on.length > 0 && { [ruleLabel]: [...new Set(on)].sort() }),
    ...(kind !== undefined && { [kindLabel]: [kind] }),
  };
  const pairs = Object.entries(all).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify(Object.fromEntries(pairs));
}

export const withPositions = (text: string, positions: Positions): string =>
  JSON.stringify({ ...JSON.parse(text), [positionsLabel]: [positions] });
