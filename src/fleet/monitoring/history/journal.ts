/**
 * The journal holds the samples that are not in the database yet, one JSON object to a line. With
 * it, sampling needs neither SQLite on the agent's event loop nor a process that keeps running.
 */
import type { Sample } from './metrics.ts';

export const journalFile = 'recent.jsonl';
export const databaseFile = 'history.sqlite';

/** At this size the journal is moved into the database. */
export const journalBytesMax = 256 * 1024;

/** The line break comes first, so that a torn line does not spoil the next. */
export const journalLine = (sample: Sample): string => `\n${JSON.stringify(sample)}`;

const isMapOf = (value: unknown, isItem: (item: unknown) => boolean): boolean =>
  typeof value === 'object' && value !== null && Object.values(value).every(isItem);

function sampleIn(line: string): Sample[] {
  try {
    const { atMs, nodes } = JSON.parse(line) as Sample;
    const hasFigures = isMapOf(nodes, (figures) => isMapOf(figures, Number.isFinite));
    return Number.isSafeInteger(atMs) && hasFigures ? [{ atMs, nodes }] : [];
  } catch {
    return [];
  }
}

/** Skips the lines that a crash or a full disk has damaged. */
export const readJournal = (text: string): Sample[] => text.split('\n').flatMap(sampleIn);
