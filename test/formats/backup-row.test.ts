/** The recording of the last backup and its target's condition is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openBackupRecords } from './backup-records.ts';
import { readJson } from './readers.ts';

test.each([
  ['backup-row-1', []],
  ['backup-row-2', ['0123456789abcdef']],
])('%s opens from its snapshot', async (recording, paths) => {
  const file = join(import.meta.dirname, '../fixtures/formats', recording, 'backup-row.json');
  const { chunks } = readJson(file) as { chunks: string[] };
  const { catalog, rows, records } = openBackupRecords();
  catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  await rows.refresh();
  expect(records.status()).toMatchObject({ snapshot: 'last', targetId: 'disk', ageMs: 5 });
  expect(records.paths()).toEqual(paths);
  expect(records.conditions()).toEqual([
    { id: 'disk', damage: 'a pack is lost', shortage: '1 GB is free' },
  ]);
});
