/**
 * Notices a node that hears the leader but gets its entries late, as behind a thin link. Its
 * heartbeats are in time, yet what it shows is old and its writes time out.
 */
import type { Ms } from '#base/brand.ts';
import type { Finding } from './score.ts';

const lagMsMax: Ms = 20_000;

/** `staleMs` is the age of the node's copy, or null if that was never current. */
type Sample = { readonly follows: boolean; readonly staleMs: Ms | null; readonly nowMs: Ms };

/** Returns a function that takes each sample, and gives the finding while there is one. */
export function createLagWatch(): (sample: Sample) => Finding | null {
  let followsSinceMs: Ms | null = null;
  return ({ follows, staleMs, nowMs }) => {
    followsSinceMs = follows ? (followsSinceMs ?? nowMs) : null;
    const lagMs = Math.min(staleMs ?? Infinity, nowMs - (followsSinceMs ?? nowMs));
    if (lagMs < lagMsMax) return null;
    const detail = `its copy of the log is over ${lagMsMax / 1000} s behind the leader's`;
    return { code: 'log-behind', detail };
  };
}
