/** The child process that owns the history database. It runs only for queries and full journals. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { parentInput, serveParent } from '#base/system/child-server.ts';
import { isSqliteMisfit } from '#base/system/sqlite.ts';
import { readStored } from '#base/system/stored-file.ts';
import type { HistoryQuery, Point } from '../api.ts';
import { type HistoryDatabase, openHistory } from './database.ts';
import { databaseFile, journalBytesMax, journalFile, readJournal } from './journal.ts';

export interface HistoryInput {
  readonly dir: string;
  readonly bytesMax: number;
}

export interface HistoryFunctions {
  /** Moves the journal into the database. */
  absorb(nowMs: number): void;
  points(query: HistoryQuery): Point[] | null;
}

const { dir, bytesMax } = parentInput<HistoryInput>();
const [file, journal] = [join(dir, databaseFile), join(dir, journalFile)];
let database: HistoryDatabase | null = null;

/** A damaged history is worth less than a working one, so it starts again. */
function withDatabase<T>(work: (opened: HistoryDatabase) => T): T {
  const attempt = (): T => {
    database ??= openHistory(file, bytesMax - 2 * journalBytesMax);
    return work(database);
  };
  try {
    return attempt();
  } catch (thrown) {
    database?.close();
    database = null;
    if (!isSqliteMisfit(thrown)) throw thrown;
    for (const path of [file, `${file}-journal`]) rmSync(path, { force: true });
    return attempt();
  }
}

serveParent<HistoryFunctions>({
  absorb: (nowMs) => {
    const text = readStored(journal);
    if (text === null) return;
    const samples = readJournal(text);
    withDatabase((opened) => opened.add(samples, nowMs));
    rmSync(journal);
  },
  points: (query) => withDatabase((opened) => opened.points(query)),
});
