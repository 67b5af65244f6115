/**
 * Reads files of the data folder. An unreadable file (wrong owner, failing disk) throws the
 * system's error. It must not appear corrupt or missing, because operators respond to those by
 * deleting data.
 */
import { readFileSync } from 'node:fs';
import type { z } from 'zod';
import { AgentError, systemCode } from '../base/error.ts';
import { firstIssues } from '../wire/decode-checked.ts';

/** The text of the file, or null if there is none. */
export function readStored(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCode(thrown))) return null;
    throw thrown;
  }
}

/** The parsed file, or null if there is none. Throws `damaged` if it does not fit the schema. */
export function readStoredJson<T>(path: string, schema: z.ZodType<T>): T | null {
  const text = readStored(path);
  if (text === null) return null;
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new AgentError('damaged', `${path} is not JSON`, { cause });
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  throw new AgentError('damaged', `${path}: ${firstIssues(parsed.error)}`);
}
