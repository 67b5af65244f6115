/**
 * Limits the streamed adds, since each has megabytes in flight. Further ones wait, and are not read
 * meanwhile. An add whose source has stalled is ended only if another one needs its slot.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { AddEntry } from '../api.ts';

const stalledMs: Ms = 30_000;
const checkMs: Ms = 1000;

/** Runs `send` in a slot. Its entries throw `timeout` if the slot is taken away. */
export type InSlot = <T>(
  entries: AsyncIterable<AddEntry>,
  send: (entries: AsyncIterable<AddEntry>) => Promise<T>,
) => Promise<T>;

/** A read that waits for an add's source. */
interface Read {
  readonly sinceMs: Ms;
  readonly fail: (error: AgentError) => void;
}

export function createStreamSlots(slots: number): InSlot {
  const semaphore = createSemaphore(slots);
  /** Oldest first. */
  const reads = new Set<Read>();

  function endStalled(): void {
    const [oldest] = reads;
    if (oldest === undefined || performance.now() - oldest.sinceMs < stalledMs) return;
    reads.delete(oldest);
    const why = `the upload sent nothing for ${stalledMs / 1000} s while other adds waited`;
    oldest.fail(new AgentError('timeout', why));
  }

  async function* watched<T>(source: AsyncIterable<T>): AsyncGenerator<T> {
    const iterator = source[Symbol.asyncIterator]();
    let isReading = false;
    try {
      for (;;) {
        const { promise, resolve, reject } = Promise.withResolvers<IteratorResult<T>>();
        const read = { sinceMs: performance.now(), fail: reject };
        reads.add(read);
        isReading = true;
        iterator.next().then(resolve, reject);
        const next = await promise.finally(() => reads.delete(read));
        isReading = false;
        if (next.done === true) return;
        yield next.value;
      }
    } finally {
      // A generator would return only after its stalled read.
      if (!isReading) await iterator.return?.();
    }
  }

  async function* watchedEntries(entries: AsyncIterable<AddEntry>): AsyncGenerator<AddEntry> {
    for await (const entry of watched(entries))
      yield { ...entry, content: entry.content && watched(entry.content) };
  }

  return (entries, send) => {
    const timer = setInterval(endStalled, checkMs);
    return semaphore.run(() => {
      clearInterval(timer);
      return send(watchedEntries(entries));
    });
  };
}
