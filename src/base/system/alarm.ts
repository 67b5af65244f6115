/** The one timer of a step machine, whose next wake-up may move with every step. */
import type { Ms } from '../brand.ts';

const timerMsMax: Ms = 60_000;
/**
 * A timer that has become too early stays if it is this far off, so it rings in vain only a few
 * times a second. A nearer one is moved, because waking a process costs far more than a new timer.
 */
const keptBeyondMs: Ms = 250;

export interface Alarm {
  /** It may ring earlier, and must then be set again. */
  set(atMs: Ms, nowMs: Ms): void;
  clear(): void;
}

export function createAlarm(onRing: () => void): Alarm {
  let timer: NodeJS.Timeout | undefined;
  let dueMs: Ms = Infinity;

  function clear(): void {
    clearTimeout(timer);
    dueMs = Infinity;
  }

  function ring(): void {
    dueMs = Infinity;
    onRing();
  }

  function set(atMs: Ms, nowMs: Ms): void {
    // A timer that is due stays, or a stream of steps could put it off for ever.
    if (dueMs <= nowMs || dueMs === atMs) return;
    if (dueMs < atMs && dueMs - nowMs > keptBeyondMs) return;
    clear();
    if (atMs === Infinity) return;
    dueMs = Math.min(atMs, nowMs + timerMsMax);
    timer = setTimeout(ring, Math.max(0, Math.ceil(dueMs - nowMs)));
  }

  return { set, clear };
}
