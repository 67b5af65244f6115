/** The recorded rows of held removals still say why each is held. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { queries } from '#cluster/catalog/queries.ts';
import { hasLatestEntry } from '#replication/adoption/removal-rules.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

test('held-removals-1 opens from its snapshot', () => {
  const file = join(import.meta.dirname, '../fixtures/formats/held-removals-1/rows.json');
  const { cids, chunks } = readJson(file) as { cids: Record<string, string>; chunks: string[] };
  const { catalog, db } = createBench();
  catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  const pins = queries['clusterPins.get'](db, { cids: Object.values(cids) });
  expect(pins.map((known) => [known.row?.held, hasLatestEntry(known)])).toEqual([
    ['unpinned', true],
    ['missing', true],
    [undefined, false],
  ]);
});
