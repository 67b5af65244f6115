/**
 * The leader's round that removes the records of old tickets. A forwarder that settles a ticket
 * later than that, because it was cut off, can no longer learn what became of its edits.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import { localRead, plainWrite } from '../pins/api.ts';
import { proposerOf } from '../pins/changes.ts';
import type { NameDeps } from './api.ts';

const ticketTtlMs: Ms = 30_000;

export function createTicketExpiry(deps: NameDeps): () => Promise<void> {
  /** The applied index at each of the last rounds, the oldest first. */
  const seen: { readonly index: LogIndex; readonly atMs: Ms }[] = [];
  let expiredBelow: LogIndex = 0;
  /** The index at which no ticket had a record. */
  let cleanAt: LogIndex | null = null;

  return async () => {
    const index = deps.freshness().appliedIndex;
    seen.push({ index, atMs: performance.now() });
    while (performance.now() - (seen[0]?.atMs ?? Infinity) >= ticketTtlMs)
      expiredBelow = seen.shift()?.index ?? 0;
    while (deps.leader().acting && cleanAt !== index) {
      const { value: oldest } = await deps.query('edits.oldestTicket', {}, localRead);
      if (oldest === null) cleanAt = index;
      if (oldest === null || oldest >= expiredBelow) return;
      const fence = { type: 'edit.fence', leases: 0, tickets: expiredBelow } as const;
      if (!(await proposerOf(deps, plainWrite)(fence, 1)).ok) return;
    }
  };
}
