/** The recorded entries of edits give the same results and the same catalog. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { queries } from '#cluster/catalog/queries.ts';
import { cidOf, createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

function replay(recording: string) {
  const file = join(import.meta.dirname, '../fixtures/formats', recording, 'edits.json');
  const steps = readJson(file) as { entry: string; result: { ok: boolean }; digest: string }[];
  const { apply, log, catalog, db } = createBench();
  for (const { entry, result, digest } of steps) {
    expect(apply(log.raw('command', new Uint8Array(Buffer.from(entry, 'base64'))))).toEqual(result);
    expect(catalog.digest()).toBe(digest);
  }
  return { steps, db };
}

test('edits-1', () => {
  const { steps, db } = replay('edits-1');
  expect(steps.filter(({ result }) => !result.ok)).toHaveLength(4);
  expect(queries['names.get'](db, { name: 'home' })).toMatchObject({
    versions: [{ cid: cidOf(5) }],
    settings: { copies: { min: 2, max: 3, on: ['site=a'] } },
  });
  expect(queries['pins.list'](db, {}).pins).toMatchObject([{ cid: cidOf(5), kind: 'state' }]);
  expect(queries['tombstones.list'](db, {}).tombstones).toEqual([]);
  expect(queries['edits.oldestTicket'](db, {})).toBeNull();
});

test('edits-2', () => {
  const { steps, db } = replay('edits-2');
  expect(steps.slice(-4).map(({ result }) => result.ok)).toEqual([true, true, true, false]);
  expect(queries['pins.list'](db, {}).pins).toMatchObject([
    {
      cid: cidOf(7),
      allocation: { peers: ['peer-1', 'peer-3'] },
      positions: { stored: ['peer-1'], head: { close: [], leaving: { peers: ['peer-1'] } } },
    },
  ]);
});
