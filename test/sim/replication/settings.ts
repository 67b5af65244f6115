/** The limits and times with which the simulator runs the holder and the leader. */
import type { Ms } from '#base/brand.ts';
import { type Limits, limits } from '#replication/machine/limits.ts';

/**
 * The step machines keep their real timeouts, and their clocks run this much faster than the
 * simulation's. A fault of six seconds is then an outage of a minute.
 */
export const speedUp = 10;

/** On the machines' clocks. */
export const graceMs: Ms = 30_000;
export const scrubPeriodMs: Ms = 150_000;

/** Gives every limit the next of these numbers. */
export const lowLimits = (next: () => number): Limits =>
  Object.fromEntries(Object.keys(limits).map((name) => [name, next()])) as Limits;
