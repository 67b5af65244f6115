/**
 * The phases of a supervised daemon, the data of each, and their mapping to reported states.
 * supervisor.ts implements the transitions.
 */
import type { Ms } from '#base/brand.ts';
import type { DaemonState } from '#base/wire/enums.ts';
import type { Cause, StartReason, SupervisePolicy } from './api.ts';

export interface Starting {
  readonly type: 'starting';
  readonly sinceMs: Ms;
  progress: string | null;
  deadlineMs: Ms;
  /** The deadline passed while healing was not allowed, and that was reported. */
  late: boolean;
}

export const startingAt = (nowMs: Ms, readyMsMax: Ms): Starting => ({
  type: 'starting',
  sinceMs: nowMs,
  progress: null,
  deadlineMs: nowMs + readyMsMax,
  late: false,
});

export type Phase =
  | { readonly type: 'new' }
  | { readonly type: 'stopped' }
  /** The daemon starts once the daemons that it needs run. */
  | { readonly type: 'needing'; readonly reason: StartReason }
  /** Asked to start; the process is not there yet. */
  | { readonly type: 'preparing' }
  | Starting
  | { readonly type: 'running'; answeredMs: Ms }
  | { readonly type: 'unresponsive'; healAtMs: Ms }
  /** Waits for its next start. `loop` marks a crash loop. */
  | { readonly type: 'waiting'; readonly untilMs: Ms; readonly loop: boolean }
  /** `next`: what follows once the process has gone. */
  | {
      readonly type: 'stopping';
      next: 'rest' | 'start' | 'failed';
      readonly cause: Cause;
      readonly detail: string;
      /**
       * The daemon is being stopped for an automatic restart whose cool-down has already passed.
       */
      readonly healing: boolean;
    };

/** What is known about the current process. */
export interface Life {
  pid: number | null;
  adopted: boolean;
  healthySinceMs: Ms | null;
  /** Healthy for long enough for its start to count as a success. */
  steady: boolean;
  /** The resource limit that it had reached at the last probe. */
  limitHit: { readonly cause: Cause; readonly detail: string } | null;
}

export const noLife = (): Life => ({
  pid: null,
  adopted: false,
  healthySinceMs: null,
  steady: false,
  limitHit: null,
});

/** Ticks come several times a second. A longer gap means that the agent itself stalled. */
const tickMsMax: Ms = 1000;

/**
 * Extends a daemon's deadlines by the time that the agent stalled or a dependency was down. The
 * latter counts twice, because the daemon was already blocked before that was noticed. A daemon
 * that hangs while its dependency is merely slow is still detected.
 */
export function excuse(
  phase: Phase,
  { sinceTickMs, nowMs, lacks }: { sinceTickMs: Ms; nowMs: Ms; lacks: boolean },
  { readyMsMax, silentMsMax }: SupervisePolicy,
): void {
  if (sinceTickMs <= tickMsMax && !lacks) return;
  const freeMs = Math.max(0, sinceTickMs) * (lacks ? 2 : 1);
  if (phase.type === 'running') phase.answeredMs = Math.min(nowMs, phase.answeredMs + freeMs);
  if (phase.type === 'starting')
    phase.deadlineMs = Math.min(nowMs + readyMsMax, phase.deadlineMs + freeMs);
  if (phase.type === 'unresponsive' && lacks)
    phase.healAtMs = Math.max(phase.healAtMs, nowMs + silentMsMax);
}

/** `heals` is whether healing is enabled. Without it, a failed daemon is shown as stopped. */
export function stateOf(phase: Phase, heals: boolean): DaemonState {
  if (phase.type === 'new') return 'stopped';
  if (phase.type === 'needing') return heals || phase.reason !== 'heal' ? 'starting' : 'stopped';
  if (phase.type === 'preparing') return 'starting';
  if (phase.type === 'starting') return phase.late ? 'unresponsive' : 'starting';
  if (phase.type !== 'waiting') return phase.type;
  if (!heals) return 'stopped';
  return phase.loop ? 'crash-loop' : 'cooling-down';
}

/** How long until the next automatic act may happen. */
export function remainingMs(phase: Phase, heals: boolean, nowMs: Ms): Ms {
  if (!heals) return 0;
  if (phase.type === 'waiting') return Math.max(0, phase.untilMs - nowMs);
  return phase.type === 'unresponsive' ? Math.max(0, phase.healAtMs - nowMs) : 0;
}
