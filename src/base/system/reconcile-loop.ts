/**
 * Schedules the rounds of a level-triggered task: soon after a trigger, and periodically without
 * one. Rounds never overlap, and their share of the time is bounded however often they are
 * triggered.
 */
import type { Ms } from '../brand.ts';
import { type LoopEntry, registerLoop } from './loop-registry.ts';
import { afterAbout, type Cancel } from './ticks.ts';

export interface ReconcileLoop {
  start(): void;
  stop(): Promise<void>;
  /** Something may have changed. */
  trigger(): void;
  /** Ends a sleep without haste: the next round comes within a period. */
  wake(): void;
}

export interface ReconcileLoopOptions {
  /** Says what a round does, and is unique in the agent (loop-registry.ts). */
  readonly name: string;
  readonly periodMs: Ms;
  /** Triggers within this time cause one round. @default 0 */
  readonly gatherMs?: Ms;
  /** The minimum time between the starts of two rounds. @default 0 */
  readonly apartMs?: Ms;
  /** Multiplies `periodMs` and `apartMs`, and is asked after each round. */
  readonly stretch?: () => number;
  /** Asked after each round. If true, only `trigger` or `wake` begins the next one. */
  readonly sleeps?: () => boolean;
  /** May return how long it worked, without the time it spent waiting, to get a pause for it. */
  readonly run: () => Promise<Ms | undefined>;
  readonly onFailure: (error: unknown) => void;
}

/** Short rounds take at most a tenth of the time, long ones at most a half. */
const shareMax = 9;
const pauseMsMax = 1500;
/** Rounds with a period of this or more share their timers. */
const sharedMsMin: Ms = 500;

export function createReconcileLoop(options: ReconcileLoopOptions): ReconcileLoop {
  const { gatherMs = 0, apartMs = 0 } = options;
  let cancel: Cancel | null = null;
  let dueMs = 0;
  let earliestMs = 0;
  let running: Promise<void> | null = null;
  let triggered = false;
  /** null unless the loop is started. */
  let entry: LoopEntry | null = null;

  function arm(afterMs: Ms, isPeriodic = false): void {
    if (entry === null || running !== null) return;
    const nowMs = performance.now();
    const atMs = Math.max(nowMs + afterMs, earliestMs);
    if (cancel !== null && dueMs <= atMs) return;
    const waitMs = Math.max(afterMs, earliestMs - nowMs);
    cancel?.();
    dueMs = atMs;
    if (isPeriodic && afterMs >= sharedMsMin) {
      cancel = afterAbout(waitMs, begin);
      // The round may come this much later, and a trigger must not wait for it.
      dueMs += sharedMsMin;
      return;
    }
    const timer = setTimeout(begin, waitMs);
    cancel = () => clearTimeout(timer);
  }

  function begin(): void {
    cancel = null;
    triggered = false;
    const begunMs = performance.now();
    running = options
      .run()
      .then(
        (reported) => {
          entry?.succeeded(performance.now() - begunMs);
          return reported;
        },
        (error: unknown) => {
          entry?.failed(performance.now() - begunMs, error);
          options.onFailure(error);
        },
      )
      .then((reported) => {
        const workedMs = reported ?? 0;
        const pauseMs = Math.max(Math.min(workedMs * shareMax, pauseMsMax), workedMs);
        const factor = options.stretch?.() ?? 1;
        earliestMs = begunMs + Math.max(apartMs * factor, workedMs + pauseMs);
        running = null;
        if (triggered) arm(gatherMs);
        else if (options.sleeps?.()) entry?.rests();
        else arm(options.periodMs * factor, true);
      });
  }

  return {
    start: () => {
      entry ??= registerLoop(options.name);
      arm(0);
    },
    stop: async () => {
      entry?.remove();
      entry = null;
      cancel?.();
      cancel = null;
      await running;
    },
    wake: () => {
      if (cancel === null) arm(options.periodMs, true);
    },
    trigger: () => {
      triggered = true;
      arm(gatherMs);
    },
  };
}
