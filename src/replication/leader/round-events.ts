/** The events of a round of planning that belong to none of its actions. */

import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { summarized } from '../machine/event-groups.ts';
import type { Scheduler } from '../machine/runtime.ts';
import type { ExclusionCode, Shortfall } from '../plan/action.ts';
import type { Plan } from '../plan/replication.ts';

/** The most pins that one event lists, and the most nodes per pin. */
const listedMax = 20;
/** Rounds that see only some of the pins emit at most one event in this time. */
const partialApartMs: Ms = 60_000;

/** These reasons need an operator. The others pass, as while a node joins, or have own events. */
const lasting: readonly ExclusionCode[] = ['no-room', 'copy-failed'];

const obstaclesOf = ({ excluded }: Shortfall): string[] =>
  excluded.flatMap(({ peer, code }) => (lasting.includes(code) ? `${peer} ${code}` : []));

const holdersOf = ({ excluded, found }: Shortfall): number =>
  found + excluded.filter(({ code }) => code === 'holds-already').length;

function isWorse(now: Shortfall, before: Shortfall | undefined): boolean {
  if (before === undefined) return true;
  // A pin that has reached its minimum goes on to want its maximum, which is no setback.
  const lacksMore = now.wanted - now.found > before.wanted - before.found;
  if (lacksMore && holdersOf(now) <= holdersOf(before)) return true;
  const known = obstaclesOf(before);
  return obstaclesOf(now).some((obstacle) => !known.includes(obstacle));
}

interface Examined {
  readonly isAll: boolean;
  has(cid: CidText): boolean;
}

type Planned = Pick<Plan, 'shortfalls' | 'actions' | 'deferred'>;

/** A round that finds a node for the next copy does not tell whether the pin needs further ones. */
function isOver(cid: CidText, plan: Planned, examined: Examined): boolean {
  if (!examined.has(cid)) return examined.isAll;
  const getsCopy = plan.actions.some((one) => one.type === 'reallocate' && one.cid === cid);
  return (
    !getsCopy && !plan.deferred.includes(cid) && !plan.shortfalls.some((one) => one.cid === cid)
  );
}

/** Emits `copies-short` when a pin finds no node, lacks more than before, or has a new obstacle. */
export function createShortfallEvents(deps: Pick<Scheduler, 'event' | 'nowMs'>) {
  let known: readonly Shortfall[] = [];
  let reportedMs: Ms = -Infinity;
  return (plan: Planned, examined: Examined): void => {
    const { shortfalls } = plan;
    known = known.filter(({ cid }) => !isOver(cid, plan, examined));
    const isDue = shortfalls.length > 0 && deps.nowMs() - reportedMs >= partialApartMs;
    if (!examined.isAll && !isDue) return;
    const first = shortfalls
      .toSorted((a, b) => (a.cid < b.cid ? -1 : 1))
      .slice(0, listedMax)
      .map((one) => ({ ...one, excluded: one.excluded.slice(0, listedMax) }));
    const before = new Map(known.map((one) => [one.cid, one]));
    const worse = first.find((one) => isWorse(one, before.get(one.cid)));
    for (const { cid } of first) before.delete(cid);
    known = [...first, ...before.values()].slice(0, 2 * listedMax);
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
  const added = pins.filter(
    ({ allocation, positions }) => !positions && allocation.reason !== 'edit',
  );
  for (const [{ cid, max, allocation }, count] of summarized(added, () => 'new-pin')) {
    const reason = { code: 'new-pin', wanted: max } as const;
    scheduler.event('plan-allocate', { cid, peers: allocation.peers, reason, ok: true, ...count });
  }
}
