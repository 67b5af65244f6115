import { mkdtempSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { createCheckpointPace } from '#cluster/log/checkpoint-pace.ts';

test('the log grows after quick checkpoints, and shrinks after slow ones', () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-pace-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'catalog.sqlite');
  using db = new DatabaseSync(path);
  db.exec('PRAGMA journal_mode = WAL');
  const applied = createCheckpointPace(db, path);
  const pages = () => db.prepare('PRAGMA wal_autocheckpoint').get()?.wal_autocheckpoint;
  applied(1);
  expect(pages(), 'an apply without a checkpoint says nothing').toBe(1000);
  const lengths = [5, 5, 5, 5, 200, 900, 900, 900, 900].map((tookMs, second) => {
    utimesSync(path, second, second);
    applied(tookMs);
    return pages();
  });
  expect(lengths).toEqual([2000, 4000, 8000, 8000, 8000, 4000, 2000, 1000, 1000]);
});
