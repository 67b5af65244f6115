/**
 * Caches the pin totals that the leader returns with every report. They expire after as many missed
 * reports as make a node count as failed.
 */
import type { Ms } from '../base/brand.ts';
import type { Summary } from '../wire/node-message.ts';
import { reportLastsMs } from './machine/report-timing.ts';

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
