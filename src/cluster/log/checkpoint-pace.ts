/**
 * Sets how much write-ahead log the catalog gathers before SQLite copies it into the file. Keys are
 * hashes, so a burst of pins touches the same pages again and again, and a longer log is cheaper.
 * But the copy holds up an apply, and a leader that stalls for a second resigns. So the log grows
 * only while the disk copies it quickly.
 */
import { statSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import type { Ms } from '#base/brand.ts';

const pagesMin = 1000;
const pagesMax = 8000;
const quickMs: Ms = 100;
const slowMs: Ms = 300;

/** The next length of the log, after an apply that copied `pages` of it took `tookMs`. */
function nextLogPages(pages: number, tookMs: Ms): number {
  if (tookMs < quickMs) return Math.min(pagesMax, 2 * pages);
  return tookMs < slowMs ? pages : Math.max(pagesMin, pages / 2);
}

/** Returns the function to call after each commit, with the duration of its call. */
export function createCheckpointPace(db: DatabaseSync, path: string): (tookMs: Ms) => void {
  // Only a checkpoint writes to the file itself.
  const writtenAt = (): Ms | undefined => statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  let pages = pagesMin;
  let seenMs = writtenAt();
  return (tookMs) => {
    const writtenMs = writtenAt();
    if (writtenMs === seenMs) return;
    seenMs = writtenMs;
    pages = nextLogPages(pages, tookMs);
    db.exec(`PRAGMA wal_autocheckpoint = ${pages}`);
  };
}
