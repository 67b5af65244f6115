/**
 * Records the cache of a sync with its listing, as this checkout writes it:
 * `node test/formats/record-sync-cache.ts test/fixtures/formats/sync-cache-N`.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { localTreeOf } from '../../src/cli/local-tree.ts';
import { emptyCache, writeCache } from '../../src/cli/sync/file-cache.ts';
import { localDagOf } from '../../src/cli/sync/local-dag.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const folder = join(target, 'files');
mkdirSync(join(folder, 'd'), { recursive: true });
for (const path of ['a', 'd/ä']) writeFileSync(join(folder, path), path);
const listing = { folder, tree: await localTreeOf(folder), listedMs: Number.MAX_SAFE_INTEGER };
const { root, cache } = await localDagOf(listing, emptyCache, () => undefined);
rmSync(folder, { recursive: true });
await writeCache(join(target, 'hashes'), cache);
writeFileSync(
  join(target, 'listing.json'),
  `${JSON.stringify({ root: `${root}`, listing }, null, 1)}\n`,
);
