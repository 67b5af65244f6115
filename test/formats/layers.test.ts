/** Every recorded layer of search results shows its own files and those of its base. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { readProblems } from '#search/problems.ts';
import { named } from '../search-conformance/fixture.ts';
import { setUp } from '../unit/search/local/index-fixture.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('layers-*', { cwd: folder });

test('some layer is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

test.each(recordings)('%s is searched', async (name) => {
  const { version: cid, commands } = readJson(join(folder, name, 'rows.json')) as {
    version: string;
    commands: SimpleCommand[];
  };
  const { write, files, reader } = setUp();
  await write(named(cid, 'notes'), ...commands);
  const { hits } = await files('walrus');
  expect(hits.map((hit) => `${hit.cid} ${hit.snippet}`).sort()).toEqual([
    `${cid} A walrus afterwards.`,
    `${cid} A walrus throughout.`,
  ]);
  const { filesPartlyRead } = await readProblems(reader, [], 10);
  expect(filesPartlyRead).toEqual([{ cid, path: 'same', reason: 'page 2' }]);
});
