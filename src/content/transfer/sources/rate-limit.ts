/** Waits as a server's 429 asks. The pause holds for all requests to that server. */
import { LRUCache } from 'lru-cache';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';
import { pause } from '#base/system/deadline.ts';
import type { HttpResponse } from '#base/system/http-client.ts';

const pauseMsMin: Ms = 1000;
/** For a server that goes on refusing, and names no time or one that is too short. */
const backoff: Backoff = { firstMs: pauseMsMin, maxMs: 30_000 };
const pauseMsMax: Ms = 3_600_000;
/** A request fails if the server would have served nothing for this long. Its pause goes on. */
const waitMsMax: Ms = 90_000;

interface Limit {
  untilMs: Ms;
  servedMs: Ms;
  /** The pauses since then. */
  pauses: number;
}

export interface Waiter {
  readonly signal: AbortSignal;
  /** Called every second of a pause. */
  readonly onWait?: (() => void) | undefined;
}

const limits = new LRUCache<string, Limit>({ max: 1000 });

function limitOf(origin: string): Limit {
  const limit = limits.get(origin) ?? { untilMs: 0, servedMs: 0, pauses: 0 };
  limits.set(origin, limit);
  return limit;
}

/** Notes a 429. Its `Retry-After` has seconds or a date. */
export function notePause(origin: string, retryAfter: unknown): void {
  const limit = limitOf(origin);
  const text = `${retryAfter}`;
  const askedMs = /^[\d.]+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
  if (limit.untilMs <= performance.now()) limit.pauses += 1;
  const pauseMs = Math.max(backoffMs(backoff, limit.pauses), askedMs || 0);
  limit.untilMs = Math.max(limit.untilMs, performance.now() + Math.min(pauseMsMax, pauseMs));
}

/** Describes the server's pause, or returns null if it may be asked. */
export function pauseTextOf(origin: string): string | null {
  const leftMs = (limits.get(origin)?.untilMs ?? 0) - performance.now();
  return leftMs > 0 ? `HTTP 429, and it asks to wait another ${Math.ceil(leftMs / 1000)} s` : null;
}

/** Sends the request until it gets another answer than 429. */
export async function withinRateLimit(
  origin: string,
  { signal, onWait }: Waiter,
  send: () => Promise<HttpResponse>,
): Promise<HttpResponse> {
  const begunMs = performance.now();
  const limit = limitOf(origin);
  for (;;) {
    signal.throwIfAborted();
    const leftMs = limit.untilMs - performance.now();
    if (leftMs > 0) {
      if (limit.untilMs > Math.max(begunMs, limit.servedMs) + waitMsMax)
        throw new Error(pauseTextOf(origin) ?? 'HTTP 429');
      onWait?.();
      await pause(Math.min(leftMs, pauseMsMin), signal);
      continue;
    }
    const response = await send();
    if (response.statusCode !== 429) {
      limit.servedMs = performance.now();
      limit.pauses = 0;
      return response;
    }
    notePause(origin, response.headers['retry-after']);
    await response.body.dump();
  }
}
