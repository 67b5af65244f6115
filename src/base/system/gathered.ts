/**
 * Gathers the samples of a metric, and hands them on in runs. After each wake-up the processor's
 * caches are cold, so a library call for each sample costs several times what it does in a loop.
 */

const gatheredMax = 256;

export interface Gathered {
  add(sample: number): void;
  /** Call it before the metric is read. */
  flush(): void;
}

export function gathered(take: (sample: number) => void): Gathered {
  const samples: number[] = [];
  const flush = (): void => {
    for (const sample of samples.splice(0)) take(sample);
  };
  return {
    add: (sample) => {
      if (samples.push(sample) >= gatheredMax) flush();
    },
    flush,
  };
}
