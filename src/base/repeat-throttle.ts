/**
 * Limits how often the same kind of event is recorded: the first one at once, repeats after growing
 * pauses. The event history is bounded, so a fault that lasts for days must not fill it.
 */
import { LRUCache } from 'lru-cache';
import type { Ms } from './brand.ts';

const pauseGrowth = 4;

export interface RepeatThrottleOptions {
  readonly pauseMsMin: Ms;
  readonly pauseMsMax: Ms;
  /** A kind that stays quiet this long after its pause starts over. @default its last pause */
  readonly resetMs?: Ms;
  /** Beyond this many kinds the oldest one is forgotten. */
  readonly kindsMax: number;
}

/** Whether to record this event. `admit` is asked last and may still refuse it. */
export type RepeatThrottle = (kind: string, nowMs: Ms, admit?: () => boolean) => boolean;

export function createRepeatThrottle(options: RepeatThrottleOptions): RepeatThrottle {
  const { pauseMsMin, pauseMsMax, resetMs, kindsMax } = options;
  const recorded = new LRUCache<string, { untilMs: Ms; pauseMs: Ms }>({ max: kindsMax });
  return (kind, nowMs, admit = () => true) => {
    const last = recorded.peek(kind);
    if ((last !== undefined && nowMs < last.untilMs) || !admit()) return false;
    const repeats = last !== undefined && nowMs - last.untilMs < (resetMs ?? last.pauseMs);
    const pauseMs = repeats ? Math.min(pauseMsMax, last.pauseMs * pauseGrowth) : pauseMsMin;
    recorded.set(kind, { untilMs: nowMs + pauseMs, pauseMs });
    return true;
  };
}
