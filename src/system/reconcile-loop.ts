/**
 * Schedules the rounds of a level-triggered task: soon after a trigger, and periodically without
 * one. Rounds never overlap, and their share of the time is bounded however often they are
 * triggered.
 */
import type { Ms } from '../base/brand.ts';

export interface ReconcileLoop {
  start(): void;
  stop(): Promise<void>;
  /** Something may have changed. */
  trigger(): void;
}

export interface ReconcileLoopOptions {
  readonly periodMs: Ms;
  /** Triggers within this time cause one round. @default 0 */
  readonly gatherMs?: Ms;
  /** The minimum time between the starts of two rounds. @default 0 */
  readonly apartMs?: Ms;
  /** Multiplies `periodMs` and `apartMs`, and is asked after each round. */
  readonly stretch?: () => number;
  /** May return how long it worked, without the time it spent waiting, to get a pause for it. */
  readonly run: () => Promise<Ms | undefined>;
  readonly onFailure: (error: unknown) => void;
}

/** Short rounds take at most a tenth of the time, long ones at most a half. */
const shareMax = 9;
const pauseMsMax = 1500;
/** Rounds with a period of this or more begin at its multiples, and share a wake-up. */
const gridMs: Ms = 500;

export function createReconcileLoop(options: ReconcileLoopOptions): ReconcileLoop {
  const { gatherMs = 0, apartMs = 0 } = options;
  let timer: NodeJS.Timeout | null = null;
  let dueMs = 0;
  let earliestMs = 0;
  let running: Promise<void> | null = null;
  let triggered = false;
  let started = false;

  function arm(afterMs: Ms, isPeriodic = false): void {
    if (!started || running !== null) return;
    const exactMs = Math.max(performance.now() + afterMs, earliestMs);
    const isOnGrid = isPeriodic && afterMs >= gridMs;
    const atMs = isOnGrid ? Math.round(exactMs / gridMs) * gridMs : exactMs;
    if (timer !== null && dueMs <= atMs) return;
    if (timer !== null) clearTimeout(timer);
    dueMs = atMs;
    timer = setTimeout(begin, Math.max(0, atMs - performance.now()));
  }

  function begin(): void {
    timer = null;
    triggered = false;
    const begunMs = performance.now();
    running = options
      .run()
      .catch((error: unknown) => void options.onFailure(error))
      .then((reported) => {
        const workedMs = reported ?? 0;
        const pauseMs = Math.max(Math.min(workedMs * shareMax, pauseMsMax), workedMs);
        const factor = options.stretch?.() ?? 1;
        earliestMs = begunMs + Math.max(apartMs * factor, workedMs + pauseMs);
        running = null;
        arm(triggered ? gatherMs : options.periodMs * factor, !triggered);
      });
  }

  return {
    start: () => {
      started = true;
      arm(0);
    },
    stop: async () => {
      started = false;
      if (timer !== null) clearTimeout(timer);
      await running;
    },
    trigger: () => {
      triggered = true;
      arm(gatherMs);
    },
  };
}
