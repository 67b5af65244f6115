/**
 * Lets the periodic work of a thread share its timers. Waking a resting thread costs more than most
 * of that work, so it runs at round times of the monotonic clock, with one timer for each.
 */
import type { Ms } from '../brand.ts';

/** `lateMs` leaves out the work of the tasks that share the timer. */
type Task = (lateMs: Ms) => void;

export type Cancel = () => void;

interface Tick {
  readonly timer: NodeJS.Timeout;
  readonly tasks: Set<Task>;
}

const gridMsMax: Ms = 1000;
/** Node's timers may ring this early. */
const earlyMsMax: Ms = 2;
/** A time has a meaning only on its own clock, and tests replace that. */
const ticksByClock = new WeakMap<object, Map<Ms, Tick>>();

function createTick(atMs: Ms, ticks: Map<Ms, Tick>): Tick {
  const tasks = new Set<Task>();
  function ring(): void {
    ticks.delete(atMs);
    const lateMs = performance.now() - atMs;
    for (const task of tasks) task(lateMs);
  }
  const timer = setTimeout(ring, Math.max(0, Math.ceil(atMs - performance.now()))).unref();
  return { timer, tasks };
}

function runAt(atMs: Ms, task: Task): Cancel {
  const ticks = ticksByClock.get(performance) ?? new Map<Ms, Tick>();
  ticksByClock.set(performance, ticks);
  const tick = ticks.get(atMs) ?? createTick(atMs, ticks);
  ticks.set(atMs, tick);
  tick.tasks.add(task);
  return () => {
    tick.tasks.delete(task);
    if (tick.tasks.size > 0 || ticks.get(atMs) !== tick) return;
    clearTimeout(tick.timer);
    ticks.delete(atMs);
  };
}

/** Runs `task` once, at the next multiple of `gridMs`. */
export const atNext = (gridMs: Ms, task: Task): Cancel =>
  runAt(Math.ceil((performance.now() + earlyMsMax) / gridMs) * gridMs, task);

/** Runs `task` once, at the round time that is nearest to `afterMs` from now. */
export function afterAbout(afterMs: Ms, task: Task): Cancel {
  const gridMs = Math.min(afterMs, gridMsMax);
  return runAt(Math.round((performance.now() + afterMs) / gridMs) * gridMs, task);
}

/** Like `setInterval`, but it keeps no process alive. Runs that a stall has missed are dropped. */
export function every(periodMs: Ms, task: () => void): Cancel {
  let cancel = afterAbout(periodMs, run);
  function run(): void {
    cancel = afterAbout(periodMs, run);
    task();
  }
  return () => cancel();
}
