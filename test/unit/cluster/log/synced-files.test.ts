import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { openSyncedFiles, unsyncedMark } from '#cluster/log/synced-files.ts';
import { withFolder } from './log-fixture.ts';

test('the first failed sync is final, and noted beside the database', () =>
  withFolder(async (dir) => {
    const path = join(dir, 'catalog-1.sqlite');
    const db = new DatabaseSync(path);
    db.exec('PRAGMA journal_mode = WAL; CREATE TABLE t (n INTEGER)');
    let [synced, fails] = [0, false];
    const files = openSyncedFiles(path, () => {
      synced += 1;
      if (fails) throw new Error('EIO: i/o error, fsync');
    });
    files.sync();
    expect(synced).toBe(3);
    expect(existsSync(unsyncedMark(path))).toBe(false);
    fails = true;
    expect(() => files.sync()).toThrow('could not be synced: EIO');
    // The system says that all is well from now on.
    fails = false;
    expect(() => files.sync()).toThrow('could not be synced: EIO');
    expect(synced).toBe(4);
    expect(existsSync(unsyncedMark(path))).toBe(true);
    db.close();
    files.close();
  }));
