/**
 * Schedules the rounds of a level-triggered task in a step machine: soon after a trigger, and
 * periodically without one. Rounds never overlap, and their share of the time is bounded however
 * often they are triggered, unless they are hurried.
 */
import type { Ms } from '#base/brand.ts';
import { attempt, type Procedure, type Scheduler } from './runtime.ts';

/** Triggers within this time cause one round. */
const gatherMs: Ms = 20;
/** The same for changes that nobody waits for. */
const gatherLateMs: Ms = 1000;
/** The minimum time between the starts of two rounds. */
const apartMs: Ms = 100;
/** Short rounds take at most a tenth of the time, long ones at most a half. */
const idlePerWork = 9;
const idleMsMax: Ms = 1500;

export interface Rounds {
  start(): void;
  /** Something may have changed. */
  trigger(): void;
  /** Like `trigger`, but nobody waits, so more changes share the round. */
  later(): void;
  /** Like `trigger`, but someone may be waiting, so the next round begins without idle time. */
  hurry(): void;
}

export interface RoundsOptions {
  /** The name in the agent's registry of loops. */
  readonly name: string;
  readonly periodMs: Ms;
  /** Returns how long it worked, without the time it spent waiting. */
  readonly run: () => Procedure<Ms>;
  /** How a failed round is reported. */
  readonly failureText: string;
}

export function createRounds(scheduler: Scheduler, options: RoundsOptions): Rounds {
  const triggered = scheduler.signal();
  const changed = scheduler.signal();
  const hurried = scheduler.signal();

  function trigger(): void {
    triggered.raise();
    changed.raise();
  }

  function* loop(): Procedure {
    for (;;) {
      changed.clear();
      triggered.clear();
      hurried.clear();
      const begunMs = scheduler.nowMs();
      const outcome = yield* attempt(options.run());
      if (!outcome.ok) scheduler.failure(options.failureText, outcome.error);
      const error = outcome.ok ? null : outcome.error;
      scheduler.roundEnded({ name: options.name, tookMs: scheduler.nowMs() - begunMs, error });
      const workedMs = outcome.ok ? outcome.value : 0;
      const idleMs = Math.max(Math.min(workedMs * idlePerWork, idleMsMax), workedMs);
      const earliestMs = begunMs + Math.max(apartMs, workedMs + idleMs);
      if (yield* changed.wait(options.periodMs + gatherMs)) yield* triggered.wait(gatherLateMs);
      else if (scheduler.nowMs() >= earliestMs) continue;
      yield* hurried.wait(Math.max(gatherMs, earliestMs - scheduler.nowMs()));
    }
  }

  return {
    start: () => scheduler.spawn(options.failureText, loop()),
    trigger,
    later: changed.raise,
    hurry: () => {
      hurried.raise();
      trigger();
    },
  };
}
