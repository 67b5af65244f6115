/**
 * Tells a table of blocks that is older than the block files: one that somebody put back from a
 * copy. The table has a generation (SQLite's `user_version`; 0: new) that goes up with the first
 * blocks that are written after a start, and every minute while more are; the file `generation`
 * beside it says the same. Only a table that is older says less than the file.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Ms } from '../../base/brand.ts';
import { systemCode } from '../../base/error.ts';
import { writeDurablySync } from '../../system/durable-file.ts';
import type { ContentDb } from './content-db.ts';

const raiseEveryMs: Ms = 60_000;

export interface Generation {
  /** Whether there may be block files that the table has never heard of. */
  isBehind(): boolean;
  /** The table knows all files now. */
  caughtUp(): void;
  /** New blocks are about to get their rows. */
  raise(): void;
}

/** 0: none was noted yet. Infinity: it can't be told, so any table may be too old. */
function readNoted(path: string): number {
  try {
    const noted = Number(readFileSync(path, 'utf8'));
    return Number.isSafeInteger(noted) && noted > 0 ? noted : Infinity;
  } catch (thrown) {
    if (systemCode(thrown) === 'ENOENT') return 0;
    throw thrown;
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
    // Whoever ends before it has caught up has to begin again.
    if (behind || monoMs() - raisedMs < raiseEveryMs) return;
    const noted = readNoted(path);
    const next = Math.max(own(), noted === Infinity ? 0 : noted) + 1;
    // The table first: one that is newer than the file says is taken for what it is.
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
