/**
 * Caches the pin totals that the leader returns with every report. They expire after as many missed
 * reports as make a node count as failed.
 */
import type { Ms } from '../../base/brand.ts';
import { reportLastsMs } from '../leader/node-views.ts';
import type { Summary } from '../leader/reconciler.ts';

export interface LeaderSummary {
  /** null clears the cache, after a change of leader. */
  note(summary: Summary | null): void;
  now(): Summary | null;
}

export function createLeaderSummary(nowMs: () => Ms, members: () => number): LeaderSummary {
  let cached: Summary | null = null;
  let cachedMs: Ms = 0;
  return {
    note: (summary) => {
      cached = summary;
      cachedMs = nowMs();
    },
    now: () => (nowMs() - cachedMs < reportLastsMs(members()) ? cached : null),
  };
}
