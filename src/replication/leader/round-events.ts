/** The events of a round of planning that belong to none of its actions. */
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { summarized } from '../machine/event-groups.ts';
import type { Scheduler } from '../machine/runtime.ts';
import type { ExclusionCode, Shortfall } from '../plan/action.ts';

/** The most pins that one event lists, and the most nodes per pin. */
const listedMax = 20;
/** Rounds that see only some of the pins emit at most one event in this time. */
const partialApartMs: Ms = 60_000;

/** These reasons need an operator. The others pass, as while a node joins, or have own events. */
const lasting: readonly ExclusionCode[] = ['no-room', 'copy-failed'];

const obstaclesOf = ({ excluded }: Shortfall): string[] =>
  excluded.flatMap(({ peer, code }) => (lasting.includes(code) ? `${peer} ${code}` : []));

function isWorse(now: Shortfall, before: Shortfall | undefined): boolean {
  if (before === undefined || now.wanted - now.found > before.wanted - before.found) return true;
  const known = obstaclesOf(before);
  return obstaclesOf(now).some((obstacle) => !known.includes(obstacle));
}

/** Emits `copies-short` when a pin finds no node, lacks more than before, or has a new obstacle. */
export function createShortfallEvents(deps: Pick<Scheduler, 'event' | 'nowMs'>) {
  let known = new Map<CidText, Shortfall>();
  let reportedMs: Ms = -Infinity;
  return (shortfalls: readonly Shortfall[], sawAllPins: boolean): void => {
    const isDue = shortfalls.length > 0 && deps.nowMs() - reportedMs >= partialApartMs;
    if (!sawAllPins && !isDue) return;
    const first = shortfalls
      .toSorted((a, b) => (a.cid < b.cid ? -1 : 1))
      .slice(0, listedMax)
      .map((one) => ({ ...one, excluded: one.excluded.slice(0, listedMax) }));
    const worse = first.find((one) => isWorse(one, known.get(one.cid)));
    known = new Map(first.map((one) => [one.cid, one]));
    if (worse === undefined) return;
    reportedMs = deps.nowMs();
    deps.event('copies-short', { cid: worse.cid, pins: shortfalls.length, first });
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
