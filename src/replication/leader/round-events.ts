/** The events of a round of planning that belong to none of its actions. */
import type { LogIndex, Ms } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { summarized } from '../machine/event-groups.ts';
import type { Scheduler } from '../machine/runtime.ts';
import type { Shortfall } from '../plan/action.ts';

/** The most pins that one event lists, and the most nodes per pin. */
const listedMax = 20;
/** Rounds that see only some of the pins emit at most one event in this time. */
const partialApartMs: Ms = 60_000;

/** Emits `copies-short` when the pins that find no node, or the reasons for that, change. */
export function createShortfallEvents(deps: Pick<Scheduler, 'event' | 'nowMs'>) {
  let reported = '';
  let reportedMs: Ms = -Infinity;
  return (shortfalls: readonly Shortfall[], sawAllPins: boolean): void => {
    const isDue = shortfalls.length > 0 && deps.nowMs() - reportedMs >= partialApartMs;
    if (!sawAllPins && !isDue) return;
    const first = shortfalls
      .toSorted((a, b) => (a.cid < b.cid ? -1 : 1))
      .slice(0, listedMax)
      .map((one) => ({ ...one, excluded: one.excluded.slice(0, listedMax) }));
    // Free space always changes, so it does not count.
    const text = JSON.stringify(first, (key, value) => (key === 'bytesFree' ? undefined : value));
    if (text === reported) return;
    reported = text;
    if (shortfalls.length === 0) return;
    reportedMs = deps.nowMs();
    deps.event('copies-short', { pins: shortfalls.length, first });
  };
}

/**
 * Records the allocations that adding nodes have committed, as if this leader had planned them.
 * Changes up to `seenIndex` were seen in earlier rounds.
 */
export function recordFirstAllocations(
  scheduler: Scheduler,
  changed: readonly PinRecord[],
  seenIndex: LogIndex,
): void {
  const pins = changed.filter(
    ({ version, allocation }) => version > seenIndex && allocation.version === version,
  );
  for (const _ of pins) scheduler.count('plan_actions');
  // An event for each edit would push all others out of the history.
  const added = pins.filter(({ allocation }) => allocation.reason !== 'edit');
  for (const [{ cid, max, allocation }, count] of summarized(added, () => 'new-pin')) {
    const reason = { code: 'new-pin', wanted: max } as const;
    scheduler.event('plan-allocate', { cid, peers: allocation.peers, reason, ok: true, ...count });
  }
}
