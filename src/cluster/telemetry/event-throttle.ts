/**
 * Throttles the events that anybody who reaches a port can cause, so that unauthenticated peers
 * can't push important events out of the bounded history. The first of a kind is logged at once and
 * repeats after growing pauses. All kinds share one budget. `/metrics` still counts every
 * occurrence, and the status document shows the last refusal.
 */
import type { Ms } from '#base/brand.ts';
import { createRepeatThrottle } from '#base/repeat-throttle.ts';

const foreign: ReadonlySet<string> = new Set([
  'frame-refused',
  'gossip-refused',
  'hello-failed',
  'peer-refused',
  'message-refused',
  'connection-refused',
  'token-refused',
]);

const repeats = { pauseMsMin: 10_000, pauseMsMax: 3_600_000, resetMs: 3_600_000, kindsMax: 1024 };
/** The burst size. After it, one event per `refillMs`. */
const budgetMax = 100;
const refillMs: Ms = 300_000;

/** Groups by address without the port, because ports and made-up keys change with each attempt. */
function kindOf(type: string, data: Record<string, unknown>): string {
  const { address, peer, peerId, code, what } = data;
  const from = typeof address === 'string' ? address.replace(/\/tcp\/\d+.*$/, '') : undefined;
  return [type, code, what, from ?? peer ?? peerId].join(' ');
}

/** Returns a function that decides whether an event is logged. */
export function createEventThrottle(
  nowMs: () => Ms,
): (type: string, data: Record<string, unknown>) => boolean {
  const isDue = createRepeatThrottle(repeats);
  let budget = budgetMax;
  let filledMs = nowMs();

  function mayPay(atMs: Ms): boolean {
    const due = Math.floor((atMs - filledMs) / refillMs);
    filledMs += due * refillMs;
    budget = Math.min(budgetMax, budget + due);
    if (budget === 0) return false;
    budget -= 1;
    return true;
  }

  return (type, data) => {
    if (!foreign.has(type)) return true;
    const atMs = nowMs();
    return isDue(kindOf(type, data), atMs, () => mayPay(atMs));
  };
}
