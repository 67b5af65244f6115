/**
 * Reads files of the data folder. An unreadable file (wrong owner, failing disk) throws the
 * system's error. It must not appear corrupt or missing, because operators respond to those by
 * deleting data.
 */
import { readFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import type { z } from 'zod';
import { AgentError, systemCode } from '../error.ts';
import { firstIssues } from '../first-issues.ts';

/** A failed `read` does not say which file it was, unlike a failed `open`. */
export function namingFile(thrown: unknown, path: string): unknown {
  if (!(thrown instanceof Error) || 'path' in thrown) return thrown;
  return Object.assign(thrown, { path, message: `${thrown.message} '${path}'` });
}

/** The text of the file, or null if there is none. */
export function readStored(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCode(thrown))) return null;
    throw namingFile(thrown, path);
  }
}

/** JSON with the field `crc32`, which covers the other fields. Earlier releases ignore it. */
export const checkedJson = (value: object, indent = 0): string =>
  `${JSON.stringify({ ...value, crc32: crc32(JSON.stringify(value)) }, null, indent)}\n`;

/** Throws `damaged` if the text of this file fails its checksum or does not fit the schema. */
export function parseStoredJson<T>(path: string, text: string, schema: z.ZodType<T>): T {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new AgentError('damaged', `${path} is not JSON`, { cause });
  }
  const parsed = schema.safeParse(value);
  if (!parsed.success) throw new AgentError('damaged', `${path}: ${firstIssues(parsed.error)}`);
  const { crc32: checksum, ...fields } = Object(value) as { crc32?: unknown };
  if (checksum === undefined || checksum === crc32(JSON.stringify(fields))) return parsed.data;
  throw new AgentError('damaged', `${path} fails its checksum`);
}

/** The parsed file, or null if there is none. */
export function readStoredJson<T>(path: string, schema: z.ZodType<T>): T | null {
  const text = readStored(path);
  return text === null ? null : parseStoredJson(path, text, schema);
}
