/**
 * Detects a block table that is older than the block files, such as one restored from a copy. The
 * table has a generation (SQLite's `user_version`, 0 if new). It increases with the first blocks
 * written after a start, and then every minute while blocks are written. The file `generation`
 * holds the same number, so only an outdated table has a lower number than the file.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { isExhaustion, systemCode } from '#base/error.ts';
import { writeDurablySync } from '#base/system/durable-file.ts';
import type { ContentDb } from './content-db.ts';

const raiseEveryMs: Ms = 60_000;

export interface Generation {
  /** Whether block files may exist that the table does not list. */
  isBehind(): boolean;
  /** Records that the table now lists all files. */
  caughtUp(): void;
  /** Called before the rows of new blocks are inserted. */
  raise(): void;
}

/** Returns 0 if there is no file, and Infinity if it is unusable, so any table is outdated. */
function readNoted(path: string): number {
  try {
    const noted = Number(readFileSync(path, 'utf8'));
    return Number.isSafeInteger(noted) && noted > 0 ? noted : Infinity;
  } catch (thrown) {
    if (isExhaustion(thrown)) throw thrown;
    return systemCode(thrown) === 'ENOENT' ? 0 : Infinity;
  }
}

export function createGeneration(
  { db, monoMs }: { readonly db: ContentDb; readonly monoMs: () => Ms },
  { dir }: { readonly dir: string },
): Generation {
  const path = join(dir, 'generation');
  const read = db.sql.prepare('PRAGMA user_version');
  const own = (): number => (read.get() as { user_version: number }).user_version;
  let behind = own() === 0 || own() < readNoted(path);
  let raisedMs = -Infinity;

  function raise(): void {
    // Stay behind until the scan ends, so that a crash repeats it.
    if (behind || monoMs() - raisedMs < raiseEveryMs) return;
    const noted = readNoted(path);
    const next = Math.max(own(), noted === Infinity ? 0 : noted) + 1;
    // Update the table first. A table that is ahead of the file counts as current.
    db.durably(() => db.sql.exec(`PRAGMA user_version = ${next}`));
    writeDurablySync(path, String(next));
    raisedMs = monoMs();
  }

  return {
    isBehind: () => behind,
    caughtUp: () => {
      behind = false;
      raise();
    },
    raise,
  };
}
