/** Retries the transfers of a backup, from the agent and to or from a bucket. */
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';

/** With the backoff, a server gets about a minute and a half to come back, as after an update. */
const triesMax = 10;
const backoff: Backoff = { firstMs: 250, maxMs: 30_000 };

export interface RetryPolicy {
  /** `failures` counts those in a row, from 1. */
  readonly shouldRetry: (thrown: unknown, failures: number) => boolean;
  readonly pause: (ms: Ms) => Promise<unknown>;
}

/**
 * Yields the items of `attempt`, and starts it again if it fails. It must then resume after its
 * last item. Each item resets the count of failures.
 */
export async function* withRetries<T>(
  attempt: () => AsyncIterable<T> | Iterable<Promise<T>>,
  { shouldRetry, pause }: RetryPolicy,
): AsyncGenerator<T> {
  for (let failures = 1; ; failures++)
    try {
      for await (const item of attempt()) {
        failures = 1;
        yield item;
      }
      return;
    } catch (thrown) {
      if (failures >= triesMax || !shouldRetry(thrown, failures)) throw thrown;
      await pause(backoffMs(backoff, failures));
    }
}
