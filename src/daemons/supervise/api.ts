/**
 * The interface of `supervise`, a pure state machine that supervises one daemon. The caller feeds
 * it events with the monotonic time and executes the returned actions in order. `spawned` or
 * `start-failed` answers `start`, and `exited` answers `stop`.
 *
 * It is level-triggered: `tick` alone drives the daemon to its desired state, so a lost wake-up
 * costs one period. It never gives up: a daemon that should run and may be healed starts again
 * within the cool-down plus jitter.
 */

import type { Ms } from '#base/brand.ts';
import type { DaemonState } from '#base/wire/enums.ts';
import type { DaemonCause, daemonStartText, daemonStopText } from '#base/wording/daemon-text.ts';
import type { CodeOf } from '#base/wording/phrases.ts';

/** The operator's desired state. `stopped` persists across restarts and is never healed. */
export type Desired = 'started' | 'stopped';

/** Why a daemon ended or did not start. `true`: trying again at once is no use. */
const coldCauses = {
  /** Ended by a signal that we did not send. */
  killed: false,
  /** Ended by itself; the detail has the exit code and the last line of its log. */
  exited: false,
  /** The daemon runs, but did not get ready in time and made no progress. */
  'not-ready': false,
  /** The daemon runs, but its API has been silent for too long. */
  unresponsive: false,
  /** A daemon that it needs does not run, as kubo for a cluster daemon. */
  'dependency-down': false,
  /** Preparing or starting it failed in a way that has no name yet; the detail has the text. */
  failed: false,
  'port-in-use': true,
  'bad-config': true,
  'out-of-memory': true,
  'disk-full': true,
  'file-limit': true,
  'binary-missing': true,
  /** Another process holds its folder. */
  'repo-locked': true,
  /** The folder was written by another version, or the binary is too old. */
  'wrong-version': true,
} as const satisfies Record<DaemonCause, boolean>;
export type Cause = keyof typeof coldCauses;

export const isCold = (cause: Cause): boolean => coldCauses[cause];

export interface SupervisePolicy {
  /** Minimum time between two automatic restarts. */
  readonly coolDownMs: Ms;
  /** After this long of continuous health, a start counts as a success and failures are reset. */
  readonly successMs: Ms;
  /** A start that neither gets ready nor makes progress for so long has failed. */
  readonly readyMsMax: Ms;
  /** Running, but without an answer for so long: unresponsive. */
  readonly silentMsMax: Ms;
  /** Bounds of the backoff between starts that never became ready. */
  readonly backoffMsMin: Ms;
  readonly backoffMsMax: Ms;
  /** This many failures in a row are a crash loop, which is tried once per cool-down. */
  readonly failuresMax: number;
  /** At most so many automatic starts within any window of `coolDownMs`. */
  readonly startsMax: number;
}

/** The state that persists across restarts of the agent. */
export interface SuperviseRecord {
  readonly desired: Desired;
  readonly autoHeal: boolean;
  readonly failures: number;
  readonly restarts: number;
  /** Time of the last heal on this run's monotonic clock. It may be negative. */
  readonly lastHealMs: Ms | null;
}

export type DaemonAction = 'start' | 'stop' | 'restart';

export type SuperviseEvent =
  /** The first event: the process that an earlier agent left and that is surely ours, or none. */
  | { readonly type: 'found'; readonly pid: number | null }
  /**
   * A request of an operator, or with a `reason` of the agent itself. `force` restarts a running
   * daemon and skips the cool-down.
   */
  | {
      readonly type: 'ask';
      readonly what: DaemonAction;
      readonly force: boolean;
      readonly reason?: string;
    }
  /** The cause of the failure may be gone, so the next start need not wait for the cool-down. */
  | { readonly type: 'cause-gone' }
  | { readonly type: 'spawned'; readonly pid: number }
  | { readonly type: 'start-failed'; readonly cause: Cause; readonly detail: string }
  | {
      readonly type: 'exited';
      readonly pid: number;
      readonly cause: Cause;
      readonly detail: string;
    }
  | {
      readonly type: 'checked';
      readonly pid: number;
      /** `busy`: it answers and is not ready yet (loading, downloading). */
      readonly answer: 'ready' | 'busy' | 'silent';
      /** A value that changes while the daemon makes progress, even before it answers, or null. */
      readonly progress: string | null;
      /** With `silent`: the resource limit that it has reached, if known. */
      readonly limit?: { readonly cause: Cause; readonly detail: string } | null;
    }
  | { readonly type: 'auto-heal'; readonly on: boolean }
  /** The display name of a dependency that is down; null: all are up. `stops` ends the process. */
  | { readonly type: 'missing'; readonly what: string | null; readonly stops?: boolean }
  /** Suspends healing while the node is paused or draining. `null` resumes it. */
  | { readonly type: 'suspend'; readonly reason: string | null }
  /** The agent is stopping. The daemon is stopped and its desired state is kept. */
  | { readonly type: 'shutdown' }
  | { readonly type: 'tick' };

export type StartReason = CodeOf<typeof daemonStartText>;
export type StopReason = CodeOf<typeof daemonStopText>;

export type SuperviseAction =
  | { readonly type: 'start'; readonly reason: StartReason }
  | { readonly type: 'stop'; readonly pid: number; readonly reason: StopReason }
  /** Emits an event. The caller formats its message. */
  | { readonly type: 'tell'; readonly fact: SupervisorReport };

export type SupervisorReport =
  | { readonly type: 'daemon-adopted'; readonly pid: number }
  | { readonly type: 'daemon-starting'; readonly reason: StartReason }
  | { readonly type: 'daemon-ready'; readonly pid: number; readonly afterMs: Ms }
  | {
      readonly type: 'daemon-unresponsive';
      readonly pid: number;
      readonly silentMs: Ms;
      /** `unresponsive`, or the limit that it has run into. */
      readonly cause: Cause;
    }
  | { readonly type: 'daemon-recovered'; readonly pid: number }
  | { readonly type: 'daemon-stopped'; readonly pid: number; readonly reason: StopReason }
  | {
      readonly type: 'daemon-failed';
      readonly cause: Cause;
      readonly detail: string;
      readonly failures: number;
      /** When the next automatic start is due; null: none, see `held`. */
      readonly retryInMs: Ms | null;
      readonly held: string | null;
    }
  /** The daemon waits for a daemon that it needs. It has not failed. */
  | { readonly type: 'daemon-waits'; readonly what: string }
  /** Healing failed or is delayed, so an operator should investigate. */
  | { readonly type: 'daemon-alert'; readonly cause: Cause; readonly detail: string };

/** The restart of a daemon that ran. It ends when the daemon is ready, fails or takes too long. */
export interface PlannedRestart {
  /** null: an operator asked for it. */
  readonly reason: string | null;
  readonly untilMs: Ms;
}

export interface Supervision extends SuperviseRecord {
  readonly state: DaemonState;
  readonly pid: number | null;
  readonly adopted: boolean;
  /** Until the next automatic start may happen; 0 when none waits. */
  readonly cooldownMsRemaining: Ms;
  /** Why nothing is healed now: `auto-heal-off`, `paused`, `draining`, `waits for kubo`. */
  readonly held: string | null;
  readonly lastFailure: {
    readonly cause: Cause;
    readonly detail: string;
    readonly atMs: Ms;
  } | null;
  /** The daemon has been healthy for `successMs` in one go. */
  readonly steady: boolean;
  /** When the current alert was raised, or null. */
  readonly alertSinceMs: Ms | null;
  readonly planned: PlannedRestart | null;
}

export type DaemonPhase = 'idle' | 'downloading' | 'following';
