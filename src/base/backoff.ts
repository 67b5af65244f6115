/** The pause before something that has failed is tried again. */
import type { Ms } from './brand.ts';

export interface Backoff {
  /** The pause after the first failure. It doubles with each further one. */
  readonly firstMs: Ms;
  readonly maxMs: Ms;
}

/** `failures` counts those in a row, from 1. */
export const backoffMs = ({ firstMs, maxMs }: Backoff, failures: number): Ms =>
  Math.min(maxMs, firstMs * 2 ** Math.max(0, failures - 1));
