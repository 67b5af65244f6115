/**
 * The reserved rows of pinning requests.
 *
 * - Each request has a row. Its key is its creation time, newest first, which makes that unique.
 * - Each request holds its CID (cluster/catalog/pins/holds.ts).
 * - A request that replaced others still holds their CIDs, and lists them in a row of its own.
 * - The id of a request begins with its creation time. One that came from ipfs-cluster has a CID
 *   for its id, and a row that gives the time.
 */
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { RequestedPin } from '#base/wire/files/pinning.ts';
import { privatePrefixes } from '#base/wire/reserved-keys.ts';
import { defineRow, type Row, type RowKind } from '#base/wire/row.ts';
import { requestPrefix } from '#cluster/catalog/pins/fetch-permit.ts';
import { type CatalogReader, localRead, type Reading } from '../api.ts';

const lastMs = 99_999_999_999_999;
const pageSize = 500;

const requestSchema = z.object({
  id: z.string(),
  createdMs: z.number(),
  /** Version 1, in base32. */
  cid: z.string(),
  /** As the client sent it. */
  pin: z.custom<RequestedPin>(),
});
export type PinningRequest = z.infer<typeof requestSchema>;

const replacedSchema = z.object({
  /** The creation time of the request that replaced them. */
  createdMs: z.number(),
  /** Oldest first, each once, and without the request's own. */
  cids: z.array(z.string()),
});
export type Replaced = z.infer<typeof replacedSchema>;

export const requestRows = defineRow(requestPrefix, requestSchema);
export const replacedRows = defineRow(`${privatePrefixes.pinning}replaced/`, replacedSchema);
export const adoptedIdRows = defineRow(
  `${privatePrefixes.pinning}adopted/`,
  z.object({ createdMs: z.number() }),
);

/** The id of a request's rows. */
export const requestRowIdOf = (createdMs: Ms): string =>
  String(lastMs - createdMs).padStart(14, '0');

export const readRequestRow = async <Value>(
  deps: CatalogReader,
  kind: RowKind<Value>,
  createdMs: Ms,
  how: Reading,
): Promise<Row<Value> | null> =>
  kind.read((await deps.query('index.get', kind.at(requestRowIdOf(createdMs)), how)).value);

/** Yields pages, newest first. `how` applies to the first, since the catalog only gets newer. */
export async function* rowPages<Value>(
  deps: CatalogReader,
  kind: RowKind<Value>,
  how: Reading,
): AsyncGenerator<Row<Value>[]> {
  async function read(after: string | null) {
    const args = { ...kind.range, after, limit: pageSize };
    return (await deps.query('index.list', args, after === null ? how : localRead)).value;
  }
  for await (const { entries } of pagesOf(read))
    yield entries.flatMap((row) => kind.read(row) ?? []);
}
