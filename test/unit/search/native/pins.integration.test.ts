/** The pinned hashes against the packages that `search-libraries/package-lock.json` installs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { defectsIn } from '#search/native/binaries.ts';
import { allParts } from '#search/native/pins.ts';

const modules = join(import.meta.dirname, '../../../../search-libraries/node_modules');

test.for(allParts)('$package has the pinned version and binaries in $folder', async (part) => {
  const manifest = JSON.parse(readFileSync(join(modules, part.package, 'package.json'), 'utf8'));
  expect(part.version).toBe(manifest.version);
  expect(await defectsIn(join(modules, part.package, part.folder), part)).toEqual([]);
});
