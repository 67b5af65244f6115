/**
 * Keeps the log short. It periodically checkpoints the catalog and reports the index to the
 * consensus core, which decides how many entries to keep for lagging peers. The log is never
 * compacted beyond what the catalog has fsynced.
 */

import type { LogIndex } from '#base/brand.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Event, Status } from '../consensus/api.ts';
import type { StorageQueues } from './storage-queues.ts';

const checkMs = 5000;
/** A log of this size is compacted after only `entriesMinLarge` entries. */
const logBytesMax = 256 * 1024 * 1024;
/**
 * So is a log that has grown by this much for each of `cutEntries`. The core holds the log in
 * memory, and an entry with a batch of pins is many times larger than a single write.
 */
const entryBytesUsual = 400;
const entriesMinLarge = 100;

export interface Compaction {
  start(): void;
  stop(): Promise<void>;
}

export interface CompactionDeps {
  readonly storage: Pick<StorageQueues, 'checkpoint'>;
  readonly status: () => Status;
  /** The number of applied entries between two compactions. */
  readonly cutEntries: number;
  readonly logBytes: () => number;
  readonly post: (event: Event) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function createCompaction(deps: CompactionDeps): Compaction {
  let lastIndex: LogIndex = 0;
  /** The smallest size of the log since the last compaction. */
  let leastBytes = Infinity;

  async function check(): Promise<undefined> {
    const { firstIndex, appliedIndex } = deps.status();
    const since = Math.max(lastIndex, firstIndex);
    const bytes = deps.logBytes();
    leastBytes = Math.min(leastBytes, bytes);
    const isLarge = bytes > logBytesMax || bytes - leastBytes >= deps.cutEntries * entryBytesUsual;
    const worth = isLarge ? Math.min(entriesMinLarge, deps.cutEntries) : deps.cutEntries;
    if (appliedIndex - since < worth) return;
    const index = await deps.storage.checkpoint();
    if (index === null) return;
    lastIndex = index;
    leastBytes = bytes;
    deps.post({ type: 'compact', index });
  }

  return createReconcileLoop({
    name: 'compact-log',
    periodMs: checkMs,
    run: check,
    onFailure: (error) => deps.onFailure('the log was not compacted', error),
  });
}
