import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openStorage } from '#content/copies/content-storage.ts';
import { collectGarbage } from '#content/copies/gc.ts';
import { adoptOrphans, endOrphansGcLease, indexOrphans } from '#content/copies/orphan-blocks.ts';

const day = 86_400_000;
const key = 'BCIQFOUND';
let dir: string;
let storage: ReturnType<typeof openStorage>;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-found-'));
  storage = openStorage({ diskFree: () => 1e12 }, { dir });
  await storage.files.write(key, Buffer.from('block'));
  expect(await adoptOrphans({ ...storage, nowMs: 10 * day })).toBe(1);
});
afterEach(() => {
  storage.db.close();
  rmSync(dir, { recursive: true });
});

async function collectAt(nowMs: number, upMs = day): Promise<number> {
  endOrphansGcLease(storage.db, { nowMs, upMs });
  return (await collectGarbage(storage)).blocks;
}

test('a found block that no pin lists goes after a week', async () => {
  expect(await collectAt(16 * day)).toBe(0);
  expect(await collectAt(18 * day, 1000)).toBe(0); // has just started: the clock may be wrong
  expect(await collectAt(18 * day)).toBe(1);
});

test('not while a pin is not whole, nor by a clock that was set back', async () => {
  storage.table.ensure(['bafkreihdlwsafjmtwsuce4tvyq2mauev5ac7ozoyrue4wngijikj3o2xdq'], 0);
  expect(await collectAt(18 * day)).toBe(0);
  storage.db.sql.exec('DELETE FROM pins');
  expect(await collectAt(1 * day)).toBe(0);
  expect(await collectAt(7 * day)).toBe(0);
  expect(await collectAt(8 * day)).toBe(1);
});

test('the week counts from the finding, or from the first look if no time was noted', async () => {
  expect(storage.db.sql.prepare('SELECT since_ms FROM found').all()).toEqual([
    { since_ms: 10 * day },
  ]);
  storage.db.sql.exec('DELETE FROM found');
  expect(await collectAt(18 * day)).toBe(0);
  expect(await collectAt(25 * day)).toBe(1);
  storage.db.sql.exec('DELETE FROM found');
  await collectAt(26 * day);
  expect(storage.db.sql.prepare('SELECT 1 FROM found').all()).toEqual([]);
});

test('a table that has caught up leaves later orphans to the collection', async () => {
  await storage.files.write('BCIQLATER', Buffer.from('block'));
  expect(await adoptOrphans({ ...storage, nowMs: 11 * day })).toBe(0);
  await expect(indexOrphans({ ...storage, signal: AbortSignal.abort() }, -1)).rejects.toThrow();
  expect(await indexOrphans(storage, -1)).toBe(1);
});

test('a long scan flushes its rows in batches', async () => {
  let adopted = 0;
  const flushedAt: number[] = [];
  const store = {
    ...storage.store,
    adopt: () => {
      adopted += 1;
      return true;
    },
    flush: async () => void flushedAt.push(adopted),
  };
  async function* keys(): AsyncGenerator<string> {
    for (let at = 0; at < 2500; at++) yield `${at}`;
  }
  await indexOrphans({ store, files: { keys } }, -1);
  expect(flushedAt).toEqual([1000, 2000, 2500]);
});
