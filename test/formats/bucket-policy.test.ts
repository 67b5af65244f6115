/** The recording of a bucket policy is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Command } from '#base/wire/cluster/command.ts';
import { namesGet, settingsDefault } from '#cluster/catalog/names/names.ts';
import { allowsAnonymous } from '#files/buckets/access.ts';
import { nameSettingsOf } from '#files/names/rules.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

test('bucket-policy-1 allows reads, and can be undone', () => {
  const file = join(import.meta.dirname, '../fixtures/formats/bucket-policy-1/name.json');
  const bench = createBench();
  for (const command of (readJson(file) as { commands: Command[] }).commands) bench.run(command);
  const record = namesGet(bench.db, { name: 'open' });
  expect(allowsAnonymous(record, 'GetObject')).toBe(true);
  expect(allowsAnonymous(record, 'ListBucket')).toBe(false);
  expect(nameSettingsOf('open', record, { bucketPolicy: null })).toEqual(settingsDefault);
});
