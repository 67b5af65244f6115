/** kubo hashes every byte of the files whose CIDs the gate takes from a recording. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { importProfiles } from '#content/ipld/import-profile.ts';
import { createHasher, largeSizesOf, recordedCidsOf, writeSparse } from './encoder-oracle.ts';

const dir = mkdtempSync(join(tmpdir(), 'bellwether-encoder-'));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test.for(importProfiles)(
  'kubo gives the recorded CIDs: %s',
  { timeout: 900_000 },
  async (profile) => {
    const hash = await createHasher(dir, profile);
    const file = join(dir, 'sparse');
    let lines = '';
    for (const size of largeSizesOf(profile)) {
      writeSparse(file, size);
      lines += `${size} ${await hash(file)}\n`;
    }
    await expect(lines).toMatchFileSnapshot(recordedCidsOf(profile));
  },
);
