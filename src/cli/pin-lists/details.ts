/** The name and the labels of a listed pin. What does not fit is left out, and costs no pin. */
import { pinLimits } from '#base/wire/files/pin-fields.ts';

export interface Details {
  readonly name?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** Each detail that is left out, with the reason. */
  readonly leftOut?: readonly string[] | undefined;
}

/** `ConvertTo-Json` writes an object beyond its depth as such a text. */
export const isFlattened = (value: unknown): boolean =>
  typeof value === 'string' && /^(@\{.*\}|System\.(Collections\.|Object\[\]).*)$/s.test(value);

export const flattenedAdvice = 'flattened by PowerShell; use ConvertTo-Json -Depth 10';

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const textOf = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value);

const isEmpty = (value: unknown): boolean =>
  value == null || value === '' || (Array.isArray(value) && value.length === 0);

function faultOf(text: string, lengthMax: number): string | null {
  if (isFlattened(text)) return flattenedAdvice;
  return text.length > lengthMax ? `longer than ${lengthMax} characters` : null;
}

/** A database's export has the labels as the text of a JSON object. */
function parsedIfJson(value: unknown): unknown {
  if (typeof value !== 'string' || !value.startsWith('{')) return value;
  try {
    return JSON.parse(value);
  } catch {
    return value;
  }
}

function labelsOf(given: unknown, leftOut: string[]): Details['labels'] {
  if (isEmpty(given)) return undefined;
  const labels = parsedIfJson(given);
  if (!isObject(labels)) {
    leftOut.push(`its labels (${isFlattened(labels) ? flattenedAdvice : 'no object of keys'})`);
    return undefined;
  }
  const kept: [string, string][] = [];
  const unfit: string[] = [];
  for (const [key, value] of Object.entries(labels)) {
    if (value === null) continue;
    const text = textOf(value);
    const fault =
      faultOf(key, pinLimits.labelKey) ??
      faultOf(text, pinLimits.labelValue) ??
      (kept.length < pinLimits.labels ? null : `beyond ${pinLimits.labels} labels`);
    if (fault === null) kept.push([key, text]);
    else unfit.push(`the label ${JSON.stringify(key.slice(0, 40))} (${fault})`);
  }
  leftOut.push(...unfit.slice(0, 3));
  if (unfit.length > 3) leftOut.push(`${unfit.length - 3} more of its labels`);
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}

export function detailsOf(given: { readonly name?: unknown; readonly labels?: unknown }): Details {
  const leftOut: string[] = [];
  const text = isEmpty(given.name) ? undefined : textOf(given.name);
  const fault = text === undefined ? null : faultOf(text, pinLimits.name);
  if (fault !== null) leftOut.push(`its name (${fault})`);
  const labels = labelsOf(given.labels, leftOut);
  return {
    name: fault === null ? text : undefined,
    labels,
    leftOut: leftOut.length === 0 ? undefined : leftOut,
  };
}
