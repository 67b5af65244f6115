/** Every recorded content store opens, with and without its table, and gives all of its files. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { pinHere, readAll } from '../conformance/content.ts';
import { createEnginePlace } from '../unit/content/engine-fixture.ts';
import { readJson } from './readers.ts';

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('store-*', { cwd: folder });

test('some store is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

describe.each(recordings)('%s', (name) => {
  const files = readJson(join(folder, name, 'files.json')) as { cid: string; sha256: string }[];

  test.each(['with', 'without'])('gives every file %s its table', async (table) => {
    const place = await createEnginePlace();
    onTestFinished(place.close);
    const { dir, stop } = await place.openHere('content');
    await stop();
    execFileSync('tar', [
      '-C',
      dir,
      '--no-same-owner',
      '-xzf',
      join(folder, name, 'content.tar.gz'),
    ]);
    if (table === 'without')
      for (const path of globSync(join(dir, 'content.sqlite*'))) rmSync(path);
    const { engine, damage } = await place.openHere('content');
    for (const { cid, sha256 } of files) {
      // A table with block lists has its pins queued again.
      await pinHere(engine, cid);
      await engine.verify(cid);
      expect(hash('sha256', await readAll(engine.cat(cid, '', { timeoutMs: 10_000 })))).toBe(
        sha256,
      );
    }
    expect(damage).toEqual([]);
  });
});
