/** The recording of a bucket policy is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { namesGet, settingsDefault } from '../../src/catalog/names.ts';
import { nameSettingsOf } from '../../src/names/rules.ts';
import { allowsAnonymous } from '../../src/s3/access.ts';
import type { Command } from '../../src/wire/command.ts';
import { createBench } from '../unit/catalog/log-writer.ts';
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
