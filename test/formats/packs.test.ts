/** Every recorded pack of search results is counted, listed and searched. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packedKinds } from '#base/wire/reserved-keys.ts';
import { createPackLoader, createPackReader, listDerived } from '#search/packs/pack-reader.ts';
import { putRow, type Values } from '#search/plan/rows.ts';
import { named } from '../search-conformance/fixture.ts';
import { setUp } from '../unit/search/local/index-fixture.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('pack-*', { cwd: folder });

test('some pack is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

test.each(recordings)('%s gives all its rows', async (name) => {
  const { source, summary, rows } = readJson(join(folder, name, 'pack.json')) as {
    source: string;
    summary: Values['pack'];
    rows: object[];
  };
  const { packs, reader, write, files, neighbors, nearest } = setUp();
  packs.stored.set(name, readFileSync(join(folder, name, 'pack.gz')));
  await write(named(source, 'notes'), putRow('pack', `${source}/${name}`, summary));
  expect(await reader.counts()).toMatchObject({ edge: 1, file: 1, text: 1, vector: 1 });
  const both = { reader, packs: createPackReader(reader, createPackLoader(packs.read)) };
  const range = { below: '', after: null, limit: 10 };
  const pages = await Promise.all(packedKinds.map((kind) => listDerived(both, kind, range)));
  expect(pages.flatMap((page) => [...page.entries])).toMatchObject(rows);
  expect((await files('tusks')).hits).toMatchObject([{ path: 'Köln.md' }]);
  expect(await nearest([0, 1], { collection: '$bw/m' })).toMatchObject([rows.at(-1)]);
  expect(neighbors(source).edges).toHaveLength(1);
});
