/** The agent's side of the history. It appends samples to the journal and forwards queries. */
import { appendFile, mkdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createChildService } from '#base/system/child-service.ts';
import { within } from '#base/system/deadline.ts';
import { recorded, registerLoop } from '#base/system/loop-registry.ts';
import { createMutex } from '#base/system/mutex.ts';
import { workerFile } from '#base/worker-file.ts';
import type { HistoryQuery, Point } from '../api.ts';
import type { HistoryFunctions, HistoryInput } from './history-process.ts';
import { journalBytesMax, journalFile, journalLine } from './journal.ts';
import type { Sample } from './metrics.ts';

const waitingMax = 128;
const callMsMax: Ms = 30_000;
/** Longer than the pause between two refreshes of a chart. */
const idleMs: Ms = 20_000;

export interface HistoryDeps extends HistoryInput {
  readonly wallMs: () => Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface History {
  /** Never rejects. Drops the sample if the disk does not keep up. */
  record(sample: Sample): Promise<void>;
  /** Returns null if nothing is known about the node. */
  points(query: HistoryQuery): Promise<Point[] | null>;
  stop(): Promise<void>;
}

export function createHistory({ dir, bytesMax, wallMs, onFailure }: HistoryDeps): History {
  const journal = join(dir, journalFile);
  const child = createChildService<HistoryFunctions>({
    name: 'the history process',
    file: workerFile('history-process', import.meta.url),
    input: { dir, bytesMax } satisfies HistoryInput,
    idleMs,
    callMsMax,
  });
  // The child removes the journal after reading it, so nothing may be appended meanwhile.
  const exclusive = createMutex();
  const entry = registerLoop('write-history');
  let waiting = 0;

  async function queued<T>(work: () => Promise<T>): Promise<T> {
    if (waiting >= waitingMax)
      throw new AgentError('overloaded', `${waitingMax} requests wait for the history`);
    waiting += 1;
    return exclusive(async () => {
      await mkdir(dir).catch(() => undefined); // it usually exists; other failures recur below
      return work();
    }).finally(() => {
      waiting -= 1;
    });
  }

  async function append(sample: Sample): Promise<void> {
    await appendFile(journal, journalLine(sample));
    if ((await stat(journal)).size < journalBytesMax) return;
    // The journal must not grow without limit if the database takes nothing.
    await child.call('absorb', wallMs()).finally(() => rm(journal, { force: true }));
  }

  const report = (error: unknown): void => onFailure('the history was not written', error);
  return {
    record: (sample) => recorded(entry, () => queued(() => append(sample))).catch(report),
    points: (query) => {
      const answer = queued(async () => {
        // On a full disk the older points can still be read.
        await child.call('absorb', wallMs()).catch(report);
        return child.call('points', query);
      });
      return within(callMsMax, 'the history', answer);
    },
    stop: () => {
      entry.remove();
      return child.stop();
    },
  };
}
