/**
 * Scores a daemon by its progress in the current phase, not by an open port. A constant chain
 * height is no stall while the daemon downloads and bytes arrive, but it is one while the daemon
 * should follow the chain. Daemons that an operator stopped or disabled are not scored.
 */
import type { Ms } from '#base/brand.ts';
import type { DaemonPhase } from '#daemons/supervise/api.ts';
import { type Component, componentOf, type Finding } from './score.ts';

/** The last observed value of a figure that should advance. */
export interface SyncProgress {
  readonly phase: DaemonPhase;
  /** What counts in this phase: bytes while downloading, the height while following. */
  readonly value: string | number;
  /** Monotonic instant at which the value last moved, or the phase began. */
  readonly movedMs: Ms;
}

/** How long the figure may stay constant; an idle daemon need not make progress. */
const stillMsMax: Readonly<Record<DaemonPhase, Ms>> = {
  idle: Number.POSITIVE_INFINITY,
  downloading: 300_000,
  following: 120_000,
};

/** Records a new observation; a new phase restarts the timer. */
export function advanceProgress(
  before: SyncProgress | null,
  seen: { phase: DaemonPhase; value: string | number },
  nowMs: Ms,
): SyncProgress {
  const same = before !== null && before.phase === seen.phase && before.value === seen.value;
  return same ? before : { ...seen, movedMs: nowMs };
}

export function isStalled(progress: SyncProgress, nowMs: Ms): boolean {
  return nowMs - progress.movedMs >= stillMsMax[progress.phase];
}

export interface DaemonStats {
  readonly type: string;
  readonly state:
    | 'stopped'
    | 'starting'
    | 'running'
    | 'unresponsive'
    | 'cooling-down'
    | 'crash-loop'
    | 'stopping';
  /** A human-readable reason for the state. */
  readonly detail: string;
  /** What a start belongs to: a restart that was planned, or the retries after failures. */
  readonly start?: 'planned' | 'retry' | null;
  readonly required: boolean;
  readonly progress: SyncProgress | null;
  /** Problems that the daemon's own API reports. */
  readonly findings: readonly Finding[];
}

const byState = {
  stopped: 'daemon-stopped',
  starting: 'daemon-starting',
  unresponsive: 'daemon-unresponsive',
  'cooling-down': 'daemon-cooling-down',
  'crash-loop': 'daemon-crash-loop',
  stopping: 'daemon-stopped',
} as const;

/** If a retry scored better than the wait for it, the lead would follow the members' retries. */
const byStart = { planned: 'daemon-restarting', retry: 'daemon-cooling-down' } as const;

export function daemonComponent(stats: DaemonStats, nowMs: Ms): Component {
  const findings: Finding[] = [];
  if (stats.state === 'running') {
    findings.push(...stats.findings);
    const { progress } = stats;
    if (progress !== null && isStalled(progress, nowMs))
      findings.push({
        code: 'daemon-no-progress',
        detail:
          `${stats.type} has been stuck at ${progress.value} for ` +
          `${Math.round((nowMs - progress.movedMs) / 1000)} s while ${progress.phase}`,
      });
  } else {
    const code = stats.start ? byStart[stats.start] : byState[stats.state];
    findings.push({ code, detail: stats.detail });
  }
  return componentOf(stats.type, findings, { weight: 2, critical: stats.required });
}
