/** Waits as a server's 429 asks. The pause holds for all requests to that server. */
import { LRUCache } from 'lru-cache';
import type { Ms } from '../../../base/brand.ts';
import { pause } from '../../../system/deadline.ts';
import type { HttpResponse } from '../../../system/http-client.ts';

const pauseMsMin: Ms = 1000;
const pauseMsMax: Ms = 3_600_000;
/** A request fails if the server would have served nothing for this long. Its pause goes on. */
const waitMsMax: Ms = 90_000;

interface Limit {
  untilMs: Ms;
  servedMs: Ms;
}

export interface Waiter {
  readonly signal: AbortSignal;
  /** Called every second of a pause. */
  readonly onWait?: (() => void) | undefined;
}

const limits = new LRUCache<string, Limit>({ max: 1000 });

/** `Retry-After` has seconds or a date. */
function pauseOf({ headers }: HttpResponse): Ms {
  const text = `${headers['retry-after']}`;
  const askedMs = /^[\d.]+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
  return Math.min(pauseMsMax, Math.max(pauseMsMin, askedMs || 0));
}

/** Sends the request until it gets another answer than 429. */
export async function withinRateLimit(
  origin: string,
  { signal, onWait }: Waiter,
  send: () => Promise<HttpResponse>,
): Promise<HttpResponse> {
  const begunMs = performance.now();
  const limit = limits.get(origin) ?? { untilMs: 0, servedMs: 0 };
  limits.set(origin, limit);
  for (;;) {
    signal.throwIfAborted();
    const leftMs = limit.untilMs - performance.now();
    if (leftMs > 0) {
      if (limit.untilMs > Math.max(begunMs, limit.servedMs) + waitMsMax)
        throw new Error(`HTTP 429, and it asks to wait another ${Math.ceil(leftMs / 1000)} s`);
      onWait?.();
      await pause(Math.min(leftMs, pauseMsMin), signal);
      continue;
    }
    const response = await send();
    if (response.statusCode !== 429) {
      limit.servedMs = performance.now();
      return response;
    }
    limit.untilMs = Math.max(limit.untilMs, performance.now() + pauseOf(response));
    await response.body.dump();
  }
}
