/**
 * A pack is immutable content that holds rows which indexing derived from one pin. It is gzipped
 * JSON: `{format, rows: [{key, value}]}`. The same rows always give the same pack.
 */
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { z } from 'zod';
import { AgentError, errorText } from '#base/error.ts';
import { firstIssues } from '#base/first-issues.ts';
import { briefly } from '#base/wire/encoding/decode-checked.ts';
import type { PackedRow } from '../plan/packs.ts';

const format = 1;
/** Far above what is written. It bounds the memory for content that is no pack. */
export const packBytesMax = 32 * 1024 * 1024;

const packSchema = z.object({
  format: z.literal(format),
  rows: z.array(z.object({ key: z.string(), value: z.record(z.string(), z.unknown()) })),
});

export const encodePack = (rows: readonly PackedRow[]): Promise<Uint8Array> =>
  promisify(gzip)(JSON.stringify({ format, rows }), { level: 3 });

const notAPack = (why: string): AgentError =>
  new AgentError('damaged', `it is not a pack of format ${format}: ${why.slice(0, 200)}`);

export function rowsInPackText(text: string): PackedRow[] {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (thrown) {
    throw notAPack(errorText(thrown));
  }
  const parsed = packSchema.safeParse(value, briefly);
  if (!parsed.success) throw notAPack(firstIssues(parsed.error));
  return parsed.data.rows;
}

/** Throws `damaged` if the bytes are not a pack of this format. */
export async function decodePack(bytes: Uint8Array): Promise<PackedRow[]> {
  const text = await promisify(gunzip)(bytes, { maxOutputLength: packBytesMax }).catch((thrown) => {
    throw notAPack(errorText(thrown));
  });
  return rowsInPackText(text.toString());
}
