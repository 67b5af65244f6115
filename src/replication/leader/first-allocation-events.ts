/** Records the allocations that adding nodes have committed, as if this leader had planned them. */
import type { LogIndex } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { summarized } from '../machine/event-groups.ts';
import type { Scheduler } from '../machine/runtime.ts';

/** Changes up to `seenIndex` were seen in earlier rounds. */
export function recordFirstAllocations(
  scheduler: Scheduler,
  changed: readonly PinRecord[],
  seenIndex: LogIndex,
): void {
  const pins = changed.filter(
    ({ version, allocation }) => version > seenIndex && allocation.version === version,
  );
  for (const _ of pins) scheduler.count('plan_actions');
  for (const [{ cid, max, allocation }, count] of summarized(pins, () => 'new-pin')) {
    const reason = { code: 'new-pin', wanted: max } as const;
    scheduler.event('plan-allocate', { cid, peers: allocation.peers, reason, ok: true, ...count });
  }
}
