/** The recording of a sealed drain is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { queries } from '#cluster/catalog/queries.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

test('drain-seal-1 opens from its snapshot', () => {
  const file = join(import.meta.dirname, '../fixtures/formats/drain-seal-1/drain-seal.json');
  const { chunks } = readJson(file) as { chunks: string[] };
  const { catalog, db } = createBench();
  catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  expect(queries['drains.seals'](db, {})).toMatchObject([
    { peer: 'open', isSealed: false },
    { peer: 'sealed', isSealed: true },
  ]);
});
