/** The recording of a limit's fence is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { limitFenceAt } from '#cluster/catalog/index/limit-fences.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

test('limit-fences-1 has the fence of the shares, and no other', () => {
  const file = join(import.meta.dirname, '../fixtures/formats/limit-fences-1/limit-fences.json');
  const { chunks } = readJson(file) as { chunks: string[] };
  const { catalog, db } = createBench();
  catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  expect(queries['index.get'](db, limitFenceAt('shares'))).toMatchObject({ version: 2 });
  expect(queries['index.get'](db, limitFenceAt('names'))).toBeNull();
});
