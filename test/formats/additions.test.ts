/** Every recording of a pin's size row and of a file with a checksum is read. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { parseStoredJson } from '#base/system/stored-file.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { cidOf, createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('additions-*', { cwd: folder });

test('some are recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

describe.each(recordings)('%s', (recording) => {
  test('the size opens from its log and from its snapshot', () => {
    const { commands, chunks } = readJson(join(folder, recording, 'sizes.json')) as {
      commands: Command[];
      chunks: string[];
    };
    const replayed = createBench();
    const restored = createBench();
    for (const command of commands) replayed.run(command);
    restored.catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
    for (const { db } of [replayed, restored])
      expect(queries['pins.get'](db, { cid: cidOf(1) })?.bytes).toBe(2 ** 33 + 1);
  });

  test('the checksum passes, and fails for another text', () => {
    const text = readFileSync(join(folder, recording, 'checked.json'), 'utf8');
    const parse = (json: string) => parseStoredJson('file', json, z.object({ name: z.string() }));
    expect(parse(text)).toEqual({ name: 'zürich-1' });
    expect(() => parse(text.replace('-1', '-2'))).toThrow('fails its checksum');
  });
});
