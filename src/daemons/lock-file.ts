/** Tests the lock that kubo, ipfs-cluster and Lotus take on a file in their folder. */
import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { sqliteCode } from '#base/system/sqlite.ts';

const sqliteBusy = 5;
const sqliteNoDatabase = 26;

/** SQLite begins to read by asking for the same kind of lock (fcntl) that a daemon holds. */
export function isHeld(lock: string): boolean {
  if (!existsSync(lock)) return false;
  const file = new DatabaseSync(lock, { readOnly: true });
  try {
    file.prepare('SELECT count(*) FROM sqlite_schema').get();
    return false;
  } catch (thrown) {
    const code = sqliteCode(thrown);
    if (code === sqliteBusy) return true;
    if (code === sqliteNoDatabase) return false; // it got the lock; the file is not a database
    throw thrown;
  } finally {
    file.close();
  }
}
