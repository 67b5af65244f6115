/** Asking nodes, and asking again until the answer is the wanted one or the time is over. */
import { setTimeout as wait } from 'node:timers/promises';
import { fetchAsOwner } from './owner.ts';

/** Each question costs the agents processor time, so a long wait asks less often. */
const pauseAfter = (waitedMs: number): number => Math.min(Math.max(50, waitedMs / 10), 500);

/** Asks again until the answer is not null; throws what was seen last when the time is over. */
export async function until<T>(
  what: string,
  ask: () => Promise<T | null> | T | null,
  options: { deadlineMs: number; everyMs?: number; seen?: () => Promise<unknown> },
): Promise<T> {
  const startMs = performance.now();
  for (;;) {
    const answer = await ask();
    if (answer !== null) return answer;
    const waitedMs = performance.now() - startMs;
    if (waitedMs > options.deadlineMs) {
      const seen = options.seen === undefined ? '' : `: ${JSON.stringify(await options.seen())}`;
      throw new Error(`${what}: not within ${options.deadlineMs} ms${seen}`);
    }
    await wait(options.everyMs ?? pauseAfter(waitedMs));
  }
}

/** JSON of a GET, or null when nobody answers in time or the answer is no success. */
export async function getJson<T>(
  url: string,
  options: { timeoutMs?: number; token?: string | undefined } = {},
): Promise<T | null> {
  const { timeoutMs = 5000, token } = options;
  try {
    const response = await fetchAsOwner(url, {
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(timeoutMs),
    });
    const text = await response.text();
    return response.ok ? (JSON.parse(text) as T) : null;
  } catch (error) {
    // A process that is down, stopped or slow: the caller asks again.
    if (error instanceof SyntaxError) throw error;
    return null;
  }
}
