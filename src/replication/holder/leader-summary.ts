/**
 * What the leader said of all pins when it took this node's last report. It says so with every
 * report; once as many are missing as make a node count as gone, it is no word of now.
 */
import type { Ms } from '../../base/brand.ts';
import { reportLastsMs } from '../leader/node-views.ts';
import type { Summary } from '../leader/reconciler.ts';

export interface LeaderSummary {
  /** null: it is forgotten, for somebody else leads. */
  note(summary: Summary | null): void;
  now(): Summary | null;
}

export function createLeaderSummary(nowMs: () => Ms, members: () => number): LeaderSummary {
  let told: Summary | null = null;
  let toldMs: Ms = 0;
  return {
    note: (summary) => {
      told = summary;
      toldMs = nowMs();
    },
    now: () => (nowMs() - toldMs < reportLastsMs(members()) ? told : null),
  };
}
