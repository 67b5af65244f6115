/** Accepts the arguments of a tool as models write them. The published schema stays strict. */
import { z } from 'zod';

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** null and "" leave an optional argument out, and "3" or "true" may stand for a value. */
function mended(shape: z.ZodRawShape, input: unknown): unknown {
  if (!isRecord(input)) return input ?? {};
  const entries = Object.entries(input).flatMap(([name, value]) => {
    const field = Object.hasOwn(shape, name) ? shape[name] : undefined;
    const takes = (candidate: unknown): boolean =>
      field !== undefined && z.safeParse(field, candidate).success;
    // The text of an empty file is "".
    const isBlank = value === null || (value === '' && (name !== 'text' || Boolean(input.base64)));
    if (isBlank && takes(undefined)) return [];
    if (typeof value !== 'string' || takes(value)) return [[name, value]];
    if (/^(true|false)$/.test(value)) return [[name, value === 'true']];
    return [[name, /^\d+$/.test(value) ? Number(value) : value]];
  });
  return Object.fromEntries(entries);
}

export function lenientObject(shape: z.ZodRawShape): z.ZodType {
  return z.preprocess((input) => mended(shape, input), z.strictObject(shape));
}

/** The SDK refuses a call with `arguments: null` before a tool sees it. */
export function dropNullArguments(message: unknown): void {
  if (Array.isArray(message)) message.filter(isRecord).forEach(dropNullArguments);
  else if (isRecord(message) && isRecord(message.params) && message.params.arguments === null)
    delete message.params.arguments;
}
