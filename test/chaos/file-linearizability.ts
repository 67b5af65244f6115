/**
 * Checks the history of a name's files for linearizability. Pure.
 *
 * The paths form groups, and no operation touches two groups, so each group is searched alone. Its
 * state is the value at each path. An answered operation takes effect once between its start and its
 * end, a refused edit never, and an edit with an unknown outcome at most once after its start.
 */
import {
  candidates,
  combined,
  type Progress,
  stepsMaxDefault,
  type Timed,
  type Verdict,
  withDone,
} from './order-search.ts';

/** The value at each path of a group that has a file. */
export type Values = Readonly<Record<string, string>>;

/** `expected` is the value that the path must have, or null if it must have no file. */
export type FileEdit =
  | { readonly type: 'write'; readonly path: string; readonly value: string }
  | {
      readonly type: 'cas';
      readonly path: string;
      readonly value: string;
      readonly expected: string | null;
    }
  /** A delete succeeds without a file too. */
  | { readonly type: 'remove' | 'delete'; readonly path: string }
  | { readonly type: 'move'; readonly from: string; readonly to: string };

/** `unmet`: the file was missing or was not the expected one. `refused`: every other error. */
export type EditOutcome = 'done' | 'unmet' | 'refused' | 'unknown';

export type FileCall = Timed & { readonly group: string; readonly client: string } & (
    | { readonly edit: FileEdit; readonly outcome: EditOutcome }
    | { readonly found: Values }
  );

type EditCall = Extract<FileCall, { edit: FileEdit }>;

interface Position extends Progress {
  readonly values: Values;
  /** The unknown edits that have taken effect. */
  readonly used: readonly number[];
}

const textOf = (values: Values): string => JSON.stringify(Object.entries(values).sort());

const show = ({ client, startMs, endMs, group: _, ...rest }: FileCall): string =>
  `${client} [${startMs.toFixed(1)}..${endMs.toFixed(1)}] ${JSON.stringify(rest)}`;

/** The values after the edit; null if its condition is unmet. */
function edited(values: Values, edit: FileEdit): Values | null {
  if (edit.type === 'cas' && (values[edit.path] ?? null) !== edit.expected) return null;
  if ('value' in edit) return { ...values, [edit.path]: edit.value };
  const { [edit.type === 'move' ? edit.from : edit.path]: taken, ...rest } = values;
  if (taken === undefined) return edit.type === 'delete' ? { ...values } : null;
  return edit.type === 'move' ? { ...rest, [edit.to]: taken } : rest;
}

/** The values after an answered call, which are the same object if it changes nothing. */
function after(values: Values, call: FileCall): Values | null {
  if ('found' in call) return textOf(call.found) === textOf(values) ? values : null;
  const next = edited(values, call.edit);
  if (call.outcome === 'done') return next;
  return next === null ? values : null;
}

/** The positions one step further, the most likely one first. */
function successors(
  answered: readonly FileCall[],
  unknown: readonly EditCall[],
  place: Position,
): Position[] {
  const open = candidates(answered, place);
  const fitting = open.flatMap((i) => {
    const values = after(place.values, answered[i] as FileCall);
    return values === null ? [] : [{ ...place, ...withDone(place, i), values }];
  });
  // Placing a call that changes nothing rules out no order.
  const idle = fitting.find(({ values }) => values === place.values);
  if (idle !== undefined) return [idle];
  const firstEndMs = Math.min(...open.map((i) => (answered[i] as FileCall).endMs));
  const late = unknown.flatMap(({ edit, startMs }, i) => {
    if (startMs > firstEndMs || place.used.includes(i)) return [];
    const values = edited(place.values, edit);
    const used = [...place.used, i].sort((a, b) => a - b);
    return values === null ? [] : [{ ...place, values, used }];
  });
  return [...fitting, ...late];
}

/** Names the cause of a violation, if a read has found a value that only failed edits carried. */
function failedEditThatWasRead(calls: readonly FileCall[]): string | null {
  const read = new Set(calls.flatMap((call) => ('found' in call ? Object.values(call.found) : [])));
  const carriers = calls.filter((call) => 'edit' in call && 'value' in call.edit) as EditCall[];
  const byValue = Map.groupBy(carriers, ({ edit }) => ('value' in edit ? edit.value : ''));
  for (const [value, edits] of byValue) {
    const hasFailed = edits.every(({ outcome }) => outcome === 'refused' || outcome === 'unmet');
    if (hasFailed && read.has(value))
      return `a refused edit has taken effect: ${edits.map(show).join('; ')}`;
  }
  return null;
}

function search(key: string, calls: readonly FileCall[], stepsMax: number): Verdict {
  const unknown = calls.filter((call): call is EditCall => {
    return 'edit' in call && call.outcome === 'unknown';
  });
  const answered = calls
    .filter((call) => 'found' in call || call.outcome === 'done' || call.outcome === 'unmet')
    .sort((a, b) => a.startMs - b.startMs);
  const start: Position = { low: 0, above: [], values: {}, used: [] };
  const seen = new Set<string>();
  const stack = [start];
  let deepest = start;
  for (let place = stack.pop(); place !== undefined; place = stack.pop()) {
    if (place.low === answered.length)
      return { type: 'linearizable', operations: answered.length, steps: seen.size };
    if (place.low > deepest.low) deepest = place;
    for (const next of successors(answered, unknown, place).reverse()) {
      const name = `${next.low}:${next.above}:${next.used}:${textOf(next.values)}`;
      if (seen.has(name)) continue;
      seen.add(name);
      if (seen.size > stepsMax) return { type: 'undecided', key, steps: seen.size };
      stack.push(next);
    }
  }
  const stuck = candidates(answered, deepest).map((i) => show(answered[i] as FileCall));
  const reached = `after ${deepest.low} operations the files were ${JSON.stringify(deepest.values)}`;
  const detail =
    failedEditThatWasRead(calls) ??
    `${reached}, and no order of these goes on: ${stuck.slice(0, 8).join('; ')}`;
  return { type: 'violation', key, detail };
}

export function judgeFiles(calls: readonly FileCall[], stepsMax = stepsMaxDefault): Verdict {
  const groups = [...Map.groupBy(calls, ({ group }) => group)];
  return combined(groups.map(([group, own]) => search(group, own, stepsMax)));
}
