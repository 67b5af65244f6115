/** The recording of a sync's cache is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readCache } from '#cli/sync/file-cache.ts';
import { type Listing, localDagOf } from '#cli/sync/local-dag.ts';
import { readJson } from './readers.ts';

test('sync-cache-2 gives the root without a read, and its folders are still encoded so', async () => {
  const folder = join(import.meta.dirname, '../fixtures/formats/sync-cache-2');
  const { root, listing } = readJson(join(folder, 'listing.json')) as {
    root: string;
    listing: Listing;
  };
  const cache = await readCache(join(folder, 'hashes'));
  for (const known of [cache, { ...cache, folders: [] }]) {
    const dag = await localDagOf(listing, known, () => undefined);
    expect([`${dag.root}`, dag.filesRead]).toEqual([root, 0]);
  }
});
