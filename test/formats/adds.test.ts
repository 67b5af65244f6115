/** Every recorded entry with several adds gives the same result and the same catalog. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('adds-*', { cwd: folder });

test('some entry is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

test.each(recordings)('%s', (recording) => {
  const recorded = readJson(join(folder, recording, 'adds.json')) as Record<string, string>;
  const { apply, log, catalog } = createBench();
  const entry = log.raw('command', new Uint8Array(Buffer.from(recorded.entry ?? '', 'base64')));
  expect(apply(entry)).toEqual(recorded.result);
  expect(catalog.digest()).toBe(recorded.digest);
});
