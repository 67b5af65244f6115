/** Every recording of placement gives its tags, rule, replacement and move. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { moveOf } from '#replication/plan/moves.ts';
import { cidOf, createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('placement-*', { cwd: folder });

function expectPlacement({ db }: ReturnType<typeof createBench>) {
  const pinOf = (n: number) => present(queries['pins.get'](db, { cid: cidOf(n) }), 'the pin');
  expect(queries['nodes.tags'](db, {})).toEqual({ 'peer-1': { disk: 'ssd', rack: 'a' } });
  expect([pinOf(1).on, pinOf(1).labels]).toEqual([['disk=ssd', 'worker-1'], { team: 'a' }]);
  expect(pinOf(2).replaces).toBe(cidOf(1));
  expect(moveOf(pinOf(2))).toEqual({ from: 'peer-1', to: 'peer-2' });
}

test('some placement is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

describe.each(recordings)('%s', (recording) => {
  const { commands, chunks } = readJson(join(folder, recording, 'placement.json')) as {
    commands: Command[];
    chunks: string[];
  };

  test('opens from its log', () => {
    const bench = createBench();
    expect(commands.filter((command) => !bench.run(command).ok)).toEqual([]);
    expectPlacement(bench);
  });

  test('opens from its snapshot', () => {
    const bench = createBench();
    bench.catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
    expectPlacement(bench);
  });
});
