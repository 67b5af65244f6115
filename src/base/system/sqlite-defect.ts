/** Reads a whole SQLite file to find its damage. It has no checksums, and queries notice little. */
import { statSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { errorText } from '../error.ts';
import { isSqliteMisfit, openDatabase } from './sqlite.ts';

const busyMsMax = 5000;
/** A file of this size is checked in about a tenth of a second. */
const smallBytesMax = 8 * 1024 * 1024;

export interface CheckedFile {
  readonly path: string;
  /** A query whose first row describes a contradiction that SQLite's own check can't know. */
  readonly contradictions?: string;
}

export const isSmallDatabase = (path: string): boolean =>
  (statSync(path, { throwIfNoEntry: false })?.size ?? 0) <= smallBytesMax;

const firstText = (db: DatabaseSync, query: string): string | null =>
  (Object.values(db.prepare(query).get() ?? {})[0] as string | undefined) ?? null;

/** Describes the first defect, or returns null. Throws if the file could not be checked. */
export function findDefect({ path, contradictions }: CheckedFile): string | null {
  try {
    // A connection of its own reads the disk, not the cached pages of the writer.
    using db = openDatabase(path, { readOnly: true, timeout: busyMsMax });
    const found = firstText(db, 'PRAGMA integrity_check(1)');
    if (found !== 'ok') return `${found}`.replace(/^\*.*\n/, '');
    return contradictions === undefined ? null : firstText(db, contradictions);
  } catch (thrown) {
    if (isSqliteMisfit(thrown)) return errorText(thrown);
    throw thrown;
  }
}
