/**
 * Removes stale files from a repo unless its lock is held. The repo may be shared with another
 * container or user, where pids and /proc prove nothing, so the kernel's lock is tested directly.
 * The lock file always stays: a live owner's lock is on that inode, and a dead owner's file blocks
 * nothing.
 */
import { existsSync, realpathSync, rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { CauseError } from './cause.ts';
import { openersOf } from './proc.ts';

const sqliteBusy = 5;
const sqliteNoDatabase = 26;

/** SQLite begins to read by asking for the same kind of lock (fcntl) that kubo holds. */
function isHeld(lock: string): boolean {
  const file = new DatabaseSync(lock, { readOnly: true });
  try {
    file.prepare('SELECT count(*) FROM sqlite_schema').get();
    return false;
  } catch (thrown) {
    const code = thrown instanceof Error && 'errcode' in thrown ? thrown.errcode : null;
    if (code === sqliteBusy) return true;
    if (code === sqliteNoDatabase) return false; // it got the lock; the file is not a database
    throw thrown;
  } finally {
    file.close();
  }
}

/** Removes the stale `files`. Throws `repo-locked` if a process holds `lock`. */
export async function removeStale(
  lock: string,
  files: readonly string[],
  openers: typeof openersOf = openersOf,
): Promise<void> {
  if (existsSync(lock) && isHeld(lock)) {
    const [owner] = await openers(realpathSync(lock));
    const who =
      owner === undefined
        ? 'a process that can not be seen from here: another container, machine or user'
        : `pid ${owner.pid} (${owner.argv.join(' ').slice(0, 200)})`;
    throw new CauseError('repo-locked', `${lock} is held by ${who}`);
  }
  for (const path of files) rmSync(path, { force: true });
}
