/**
 * Decodes untrusted bytes: CBOR first, then a schema. Error texts are short for any input, because
 * they are logged, stored as results and sent back.
 */
import type { z } from 'zod';
import { AgentError } from '../../error.ts';
import { firstIssues } from '../../first-issues.ts';
import { decode as decodeCbor } from './cbor.ts';
import { refuseCrowded } from './cbor-items.ts';
import { hot } from './hot-schema.ts';

/** The value of the bytes; throws `bad-request` when they are no CBOR. */
export function fromCbor(what: string, bytes: Uint8Array): unknown {
  try {
    return decodeCbor(bytes);
  } catch (cause) {
    throw new AgentError('bad-request', `${what} is not CBOR`, { cause });
  }
}

/** Decodes bytes that any peer may send. Also throws `too-large`. */
export function fromPeer(what: string, bytes: Uint8Array): unknown {
  refuseCrowded(what, bytes);
  return fromCbor(what, bytes);
}

/**
 * Makes `safeParse` stop at the first issue. A list of empty maps has several issues per byte,
 * which could exhaust memory.
 */
export const briefly: z.core.ParseContextInternal<z.core.$ZodIssue> = { abortEarly: true };

/** The value as the schema has it; throws `bad-request` that names the field. */
export function checked<T>(what: string, schema: z.ZodType<T>, value: unknown): T {
  const parsed = hot(schema).safeParse(value, briefly);
  if (parsed.success) return parsed.data;
  throw new AgentError('bad-request', `${what}: ${firstIssues(parsed.error)}`);
}
