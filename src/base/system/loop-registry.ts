/**
 * Knows every background loop of this process by its name, with its last run and its last error.
 * A loop on a worker thread sends its record to the main thread.
 */

import { BroadcastChannel, isMainThread } from 'node:worker_threads';
import type { Ms } from '../brand.ts';
import { asAgentError } from '../error.ts';
import { hideUrlSecrets } from '../secrets.ts';
import { clipped } from '../words.ts';
import { type Cancel, every } from './ticks.ts';

/** A loop keeps failing once so many rounds in a row have failed, for so long. */
const failuresMin = 5;
const failingMsMin: Ms = 120_000;
/** A worker thread sends the record of a loop that succeeds this rarely. */
const sendEveryMs: Ms = 60_000;
const detailCharactersMax = 300;
/** These say nothing about the loop: the cluster has no leader, or the agent is stopping. */
const passingCodes: ReadonlySet<string> = new Set(['not-leader', 'no-quorum', 'stopped']);

export interface LoopRecord {
  readonly name: string;
  readonly runs: number;
  /** Times are those of the wall clock. */
  readonly lastRun: { readonly atMs: Ms; readonly tookMs: Ms } | null;
  readonly lastError: { readonly atMs: Ms; readonly code: string; readonly detail: string } | null;
  /** The rounds in a row that have failed. */
  readonly failures: number;
  readonly keepsFailing: boolean;
}

export interface LoopEntry {
  succeeded(tookMs: Ms): void;
  failed(tookMs: Ms, error: unknown): void;
  /** A loop that sleeps has no work, so its failures are over. */
  rests(): void;
  remove(): void;
}

type Message = LoopRecord | { readonly name: string; readonly isRemoved: true };

const records = new Map<string, LoopRecord>();
let channel: BroadcastChannel | null = null;

function take(message: Message): void {
  if ('isRemoved' in message) records.delete(message.name);
  else records.set(message.name, message);
}

function openChannel(): BroadcastChannel {
  const opened = new BroadcastChannel('bellwether-loops');
  opened.onmessage = (event): void => take((event as { data: Message }).data);
  return opened.unref();
}

export function registerLoop(name: string): LoopEntry {
  channel ??= openChannel();
  let record: LoopRecord = {
    name,
    runs: 0,
    lastRun: null,
    lastError: null,
    failures: 0,
    keepsFailing: false,
  };
  let failingSinceMs: Ms = 0;
  let sentMs: Ms = -Infinity;

  function update(change: Partial<LoopRecord>): void {
    const isNews = record.runs === 0 || record.failures + (change.failures ?? 0) > 0;
    record = { ...record, ...change };
    records.set(name, record);
    if (isMainThread || (!isNews && performance.now() < sentMs + sendEveryMs)) return;
    sentMs = performance.now();
    channel?.postMessage(record);
  }

  const ran = (tookMs: Ms): Partial<LoopRecord> => ({
    runs: record.runs + 1,
    lastRun: { atMs: Date.now(), tookMs },
  });

  update({});
  return {
    succeeded: (tookMs) => update({ ...ran(tookMs), failures: 0, keepsFailing: false }),
    failed: (tookMs, error) => {
      const { code, message } = asAgentError(error);
      const detail = clipped(hideUrlSecrets(message), detailCharactersMax);
      const failures = passingCodes.has(code) ? 0 : record.failures + 1;
      if (failures === 1) failingSinceMs = performance.now();
      const isLong = performance.now() - failingSinceMs >= failingMsMin;
      const lastError = { atMs: Date.now(), code, detail };
      update({
        ...ran(tookMs),
        lastError,
        failures,
        keepsFailing: isLong && failures >= failuresMin,
      });
    },
    rests: () => update({ failures: 0, keepsFailing: false }),
    remove: () => {
      if (records.get(name) === record) records.delete(name);
      if (!isMainThread) channel?.postMessage({ name, isRemoved: true });
    },
  };
}

/** For work that a timer or an event starts. Records how one run ends, and passes that on. */
export async function recorded<T>(entry: LoopEntry, run: () => Promise<T>): Promise<T> {
  const begunMs = performance.now();
  try {
    const result = await run();
    entry.succeeded(performance.now() - begunMs);
    return result;
  } catch (thrown) {
    entry.failed(performance.now() - begunMs, thrown);
    throw thrown;
  }
}

/** A loop whose rounds wait for nothing. What a round throws is recorded, and ends the thread. */
export function startLoop(name: string, periodMs: Ms, round: () => void): Cancel {
  const entry = registerLoop(name);
  const cancel = every(periodMs, () => {
    const begunMs = performance.now();
    try {
      round();
    } catch (thrown) {
      entry.failed(performance.now() - begunMs, thrown);
      throw thrown;
    }
    entry.succeeded(performance.now() - begunMs);
  });
  return () => {
    cancel();
    entry.remove();
  };
}

export const loopRecords = (): LoopRecord[] =>
  [...records.values()].sort((a, b) => (a.name < b.name ? -1 : 1));

export function failingLoops(): LoopRecord[] {
  const failing: LoopRecord[] = [];
  for (const record of records.values()) if (record.keepsFailing) failing.push(record);
  return failing;
}
