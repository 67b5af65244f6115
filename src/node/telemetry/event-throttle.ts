/**
 * The history of events is bounded, and some events anybody who reaches a port can cause as often
 * as they like. Those are told at once the first time, the same again after ever longer pauses, and
 * all of them together from a budget, so that no stranger pushes out what matters. Each one is
 * counted elsewhere (`/metrics`), and the last refusal stands on the status page.
 */
import type { Ms } from '../../base/brand.ts';
import { createRepeatThrottle } from '../../base/repeat-throttle.ts';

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
/** So many at once, and then one for each `refillMs`. */
const budgetMax = 100;
const refillMs: Ms = 300_000;

/** Ports differ with each attempt, and so do keys that are made up. */
function kindOf(type: string, data: Record<string, unknown>): string {
  const { address, peer, peerId, code, what } = data;
  const from = typeof address === 'string' ? address.replace(/\/tcp\/\d+.*$/, '') : undefined;
  return [type, code, what, from ?? peer ?? peerId].join(' ');
}

/** Answers whether an event is to be told. */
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
