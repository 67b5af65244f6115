/** Tells whether a catalog has S3 keys, and whether a backup has the seed that they need. */

import { pagesOf } from '#base/system/pages.ts';
import { defineRow, type RowKind } from '#base/wire/row.ts';
import { apiTokenRow, apiTokenRows } from '#base/wire/trust/api-token.ts';
import { s3SeedRow, seedInBackup } from '#base/wire/trust/s3-key.ts';
import type { IndexRecord } from '#cluster/catalog/index/query-index.ts';

const tokenRows = defineRow(apiTokenRows.prefix, apiTokenRow);

/** The query `index.list`. */
type ListRows = (
  page: RowKind<object>['range'] & { readonly after: string | null },
) => Promise<{ readonly entries: readonly IndexRecord[]; readonly next: string | null }>;

/** The id of the seed, or null if no unrevoked key derives from it. */
export async function neededSeedOf(list: ListRows): Promise<string | null> {
  const [row] = (await list({ ...s3SeedRow.range, after: null })).entries;
  const id = s3SeedRow.read(row)?.value.id;
  if (id === undefined) return null;
  const pages = pagesOf((after: string | null) => list({ ...tokenRows.range, after }));
  for await (const { entries } of pages) {
    const tokens = entries.flatMap((entry) => tokenRows.read(entry)?.value ?? []);
    if (tokens.some(({ s3Seed, revokedAtMs }) => s3Seed === id && revokedAtMs === null)) return id;
  }
  return null;
}

export type SeedReport = 'none' | 'included' | 'leftOut';

/** `ids` are those of the secrets that are at hand. */
export function seedReportOf(neededSeed: string | null, ids: readonly string[]): SeedReport {
  if (neededSeed === null) return 'none';
  return ids.includes(seedInBackup) ? 'included' : 'leftOut';
}
