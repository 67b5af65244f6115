/**
 * Reads a file of the data folder. One that can't be read (another user's, a failing disk) throws
 * what the operating system said: it must look neither like damage nor like a file that is not
 * there, for which people remove things or begin anew.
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

/** What the file holds, or null if there is none; what doesn't fit the schema is damage. */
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
