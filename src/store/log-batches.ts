/**
 * Splits persist jobs into batches of bounded size. A batch is encoded on the event loop and
 * written at once, so a large one would delay heartbeats and later jobs. A job that only appends
 * may become durable in parts. A job that drops entries is never split, so that no crash leaves the
 * log with neither the old nor the new entries.
 */
import type { PersistJob } from '../consensus/api.ts';
import type { Entry } from '../wire/entry.ts';

const entryBytes = (entry: Entry): number => entry.data.length + 96;

export const bytesOf = (jobs: readonly PersistJob[]): number =>
  jobs.reduce((sum, job) => sum + 256 + job.append.reduce((n, e) => n + entryBytes(e), 0), 0);

/** Runs of at most `bytesMax`, or of one element that is larger by itself. */
function runsOf<T>(all: readonly T[], bytesMax: number, sizeOf: (one: T) => number): T[][] {
  const runs: T[][] = [];
  let left = 0;
  for (const one of all) {
    const size = sizeOf(one);
    const run = runs.at(-1);
    if (run === undefined || size > left) {
      runs.push([one]);
      left = bytesMax - size;
    } else {
      run.push(one);
      left -= size;
    }
  }
  return runs;
}

function partsOf(job: PersistJob, bytesMax: number): readonly PersistJob[] {
  const drops = job.cutBackTo !== null || job.installSnapshot !== null;
  if (drops || bytesOf([job]) <= bytesMax) return [job];
  const runs = runsOf(job.append, bytesMax - 256, entryBytes);
  return runs.map((append, i) => ({ ...job, append, hardState: i === 0 ? job.hardState : null }));
}

/** The parts of one job carry its id. */
export function batchesOf(jobs: readonly PersistJob[], bytesMax: number): PersistJob[][] {
  const parts = jobs.flatMap((job) => partsOf(job, bytesMax));
  return runsOf(parts, bytesMax, (part) => bytesOf([part]));
}
