/** Every recording of an adopted pin is read, with its date and its pinning request. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Command } from '#base/wire/cluster/command.ts';
import { takeOver } from '#base/wire/replication/adoption-rows.ts';
import { readRow } from '#cluster/catalog/index/query-index.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { cidOf } from '#content/ipld/cid-reference.ts';
import { adoptedIdRows, requestRowIdOf, requestRows } from '#files/pins/requests/rows.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('adoption-*', { cwd: folder });

test('some are recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

test.each(recordings)('%s opens from its log and from its snapshot', (recording) => {
  const { id, commands, chunks } = readJson(join(folder, recording, 'pin.json')) as {
    id: string;
    commands: Command[];
    chunks: string[];
  };
  const replayed = createBench();
  const restored = createBench();
  for (const command of commands) replayed.run(command);
  restored.catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  for (const { db } of [replayed, restored]) {
    const [known] = queries['clusterPins.get'](db, { cids: [cidOf(id)] });
    expect(known).toMatchObject({ pin: { createdAtMs: 1000 }, row: { requestId: id } });
    expect(readRow(db, adoptedIdRows, id)?.value).toEqual({ createdMs: 1000 });
    expect(readRow(db, requestRows, requestRowIdOf(1000))?.value.pin).toEqual({
      cid: id,
      name: 'greeting',
    });
    expect(readRow(db, takeOver, '')).not.toBeNull();
  }
});
