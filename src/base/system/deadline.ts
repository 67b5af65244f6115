/** Timeouts around promises, and a pause that an abort signal ends early. */
import type { Ms } from '../brand.ts';
import { AgentError } from '../error.ts';

/** Resolves after `ms`, or at once when the signal aborts; for pauses between retries. */
export function pause(ms: Ms, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    signal.addEventListener('abort', done, { once: true });
  });
}

/**
 * Runs `work` and throws `timeout` after `ms`, even if the work ignores its abort signal. `stop`
 * ends it in the same way. Work that calls `onProgress` restarts the timer, which makes it an idle
 * timeout.
 */
export async function withDeadline<T>(
  ms: Ms,
  what: string,
  work: (signal: AbortSignal, onProgress: () => void) => Promise<T>,
  stop?: AbortSignal,
): Promise<T> {
  const aborter = new AbortController();
  const { promise: ended, reject } = Promise.withResolvers<never>();
  const end = (why: AgentError): void => {
    reject(why);
    aborter.abort();
  };
  const onStop = (): void => end(new AgentError('unavailable', `${what}: the agent is stopping`));
  const timer = setTimeout(
    () => end(new AgentError('timeout', `${what}: no answer within ${Math.round(ms)} ms`)),
    ms,
  );
  stop?.addEventListener('abort', onStop, { once: true });
  if (stop?.aborted) onStop();
  try {
    return await Promise.race([work(aborter.signal, () => timer.refresh()), ended]);
  } finally {
    clearTimeout(timer);
    stop?.removeEventListener('abort', onStop);
  }
}

/** Waits for a promise for at most `ms`. The promise itself keeps running. */
export const within = <T>(ms: Ms, what: string, promise: Promise<T>): Promise<T> =>
  withDeadline(Math.max(0, ms), what, () => promise);

/** The same for a caller that goes on in any case: it resolves when the time is up. */
export async function atMost(ms: Ms, done: Promise<unknown>): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ms);
  await Promise.race([done, promise]).finally(() => clearTimeout(timer));
}
