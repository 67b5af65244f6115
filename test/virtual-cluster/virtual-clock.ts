/**
 * A clock that stands still while anything runs: what is due next runs next, however long it takes.
 * What is asynchronous is awaited, so that a run follows from its seed alone.
 */
import type { Ms } from '#base/brand.ts';

export interface VirtualClock {
  nowMs(): Ms;
  at(atMs: Ms, run: () => unknown): void;
  /** Where nothing that runs is asynchronous. */
  runUntil(ms: Ms): void;
  passUntil(ms: Ms): Promise<void>;
}

export function createVirtualClock(): VirtualClock {
  /** The next one last. */
  const queue: { atMs: Ms; run: () => unknown }[] = [];
  let nowMs = 0;

  function next(untilMs: Ms): (() => unknown) | null {
    const due = queue.at(-1);
    if (due === undefined || due.atMs > untilMs) {
      nowMs = untilMs;
      return null;
    }
    queue.pop();
    nowMs = Math.max(nowMs, due.atMs);
    return due.run;
  }

  return {
    nowMs: () => nowMs,
    at: (atMs, run) => {
      let [from, to] = [0, queue.length];
      while (from < to) {
        const middle = (from + to) >> 1;
        if ((queue[middle]?.atMs ?? 0) > atMs) from = middle + 1;
        else to = middle;
      }
      queue.splice(from, 0, { atMs, run });
    },
    runUntil: (ms) => {
      for (let run = next(ms); run !== null; run = next(ms)) run();
    },
    passUntil: async (ms) => {
      for (let run = next(ms); run !== null; run = next(ms)) await run();
    },
  };
}
