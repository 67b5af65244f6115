/** The recording of content with two names is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Command } from '#base/wire/cluster/command.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

test('added-names-1 opens from its log and from its snapshot', () => {
  const file = join(import.meta.dirname, '../fixtures/formats/added-names-1/added-names.json');
  const { cid, commands, chunks } = readJson(file) as {
    cid: string;
    commands: Command[];
    chunks: string[];
  };
  const replayed = createBench();
  const restored = createBench();
  for (const command of commands) replayed.run(command);
  restored.catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  for (const { db } of [replayed, restored])
    expect(queries['tree.sorted'](db, {}).pins).toMatchObject([
      { cid, name: 'feb.txt' },
      { cid, name: 'jan.txt' },
    ]);
});

test('added-again-1 has the pin that was added again as the newest of its name', () => {
  const file = join(import.meta.dirname, '../fixtures/formats/added-again-1/added-again.json');
  const { name, cid, other, chunks } = readJson(file) as Record<
    'name' | 'cid' | 'other',
    string
  > & {
    chunks: string[];
  };
  const { catalog, db } = createBench();
  catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  expect(queries['pins.sorted'](db, { name, sort: 'date', descending: true }).pins).toMatchObject([
    { cid, createdAtMs: 3000 },
    { cid: other, createdAtMs: 2000 },
  ]);
});
