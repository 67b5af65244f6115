import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openContentDb } from '#content/stores/content-db.ts';

test('a full disk is reported as such, and the next transaction works', () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-content-'));
  const db = openContentDb(dir);
  try {
    const { sql } = db;
    const { page_count: pages } = sql.prepare('PRAGMA page_count').get() as { page_count: number };
    const insert = sql.prepare('INSERT INTO blocks (key, bytes) VALUES (?, 1)');
    sql.exec(`PRAGMA max_page_count = ${pages}`);
    expect(() => db.durably(() => insert.run('k'.repeat(100_000)))).toThrow(
      expect.objectContaining({ code: 'disk-full', message: expect.stringContaining(db.path) }),
    );
    db.durably(() => insert.run('short'));
    expect(sql.prepare('SELECT key FROM blocks').all()).toEqual([{ key: 'short' }]);
  } finally {
    db.close();
    rmSync(dir, { recursive: true });
  }
});
