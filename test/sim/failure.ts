/**
 * The kinds of simulation failure and their exit codes. A failed check is `correctness`. A cluster
 * that does not converge after the faults stop is `liveness`. An exception in the code under test,
 * including its own assertions, is a `crash`.
 */
import type { Ms } from '#base/brand.ts';

export const simExitCodes = {
  fine: 0,
  usage: 2,
  crash: 127,
  liveness: 128,
  correctness: 129,
} as const;
export type FailureKind = 'crash' | 'liveness' | 'correctness';

export type Fail = (check: string, detail: string) => void;

export class SimFailure extends Error {
  override readonly name = 'SimFailure';
  readonly kind: FailureKind;
  /** Name of the check, stable, for scripts and for the list of planted bugs. */
  readonly check: string;
  readonly atMs: Ms;

  constructor(kind: FailureKind, check: string, detail: string, atMs: Ms) {
    super(`${check}: ${detail}`);
    this.kind = kind;
    this.check = check;
    this.atMs = atMs;
  }
}

/** Whatever was thrown while a seed ran, as a failure. */
export function asSimFailure(thrown: unknown, atMs: Ms): SimFailure {
  if (thrown instanceof SimFailure) return thrown;
  const text = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown);
  return new SimFailure('crash', 'exception', text, atMs);
}
