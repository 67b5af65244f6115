/** What the searches for a linearization share. Their steps are sorted by start. */

export type Verdict =
  | { readonly type: 'linearizable'; readonly operations: number; readonly steps: number }
  | { readonly type: 'violation'; readonly key: string; readonly detail: string }
  /** More configurations than allowed; neither proven nor refuted. */
  | { readonly type: 'undecided'; readonly key: string; readonly steps: number };

export const stepsMaxDefault = 2_000_000;

export interface Timed {
  readonly startMs: number;
  readonly endMs: number;
}

/** The steps done so far: all below `low`, and those in `above`. */
export interface Progress {
  readonly low: number;
  readonly above: readonly number[];
}

export function withDone(progress: Progress, i: number): Progress {
  if (i !== progress.low) {
    const above = [...progress.above, i].sort((a, b) => a - b);
    return { low: progress.low, above };
  }
  let low = i + 1;
  let skip = 0;
  while (progress.above[skip] === low) {
    low += 1;
    skip += 1;
  }
  return { low, above: progress.above.slice(skip) };
}

/** What may come next: steps not done that began before the first of those has ended. */
export function candidates(steps: readonly Timed[], { low, above }: Progress): number[] {
  const found: number[] = [];
  let firstEndMs = Infinity;
  for (let i = low; i < steps.length; i++) {
    if (above.includes(i)) continue;
    const { startMs, endMs } = steps[i] as Timed;
    if (startMs > firstEndMs) break;
    firstEndMs = Math.min(firstEndMs, endMs);
    found.push(i);
  }
  return found.filter((i) => (steps[i] as Timed).startMs <= firstEndMs);
}

/** One verdict for all keys: the first violation, else the first undecided, else linearizable. */
export function combined(verdicts: readonly Verdict[]): Verdict {
  const sum = { operations: 0, steps: 0 };
  for (const verdict of verdicts) {
    if (verdict.type === 'violation') return verdict;
    if (verdict.type === 'undecided') continue;
    sum.operations += verdict.operations;
    sum.steps += verdict.steps;
  }
  return verdicts.find(({ type }) => type === 'undecided') ?? { type: 'linearizable', ...sum };
}
