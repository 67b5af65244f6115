/**
 * The times of a lock. The holder counts from when it first sent the last confirmed request, and
 * the leader from when it first saw that request's entry, which is later. Either clock may be 5 %
 * off, so the holder's job is gone a tenth before the time to live is over.
 */
import type { Ms } from '#base/brand.ts';

/** For the guard's polling, and for the kernel to end the processes. */
const killingMs: Ms = 100;
const takeOverMarginMs: Ms = 500;

/** Each time counts from the holder's send. */
export interface Timetable {
  readonly renewMs: Ms;
  /** Without a renewal, the job gets SIGTERM now. */
  readonly termMs: Ms;
  readonly killMs: Ms;
}

/** Even the shortest time to live leaves over two seconds for an election. */
export const timetableOf = (ttlMs: Ms): Timetable => ({
  renewMs: (ttlMs - 2000) / 3,
  termMs: 0.75 * ttlMs,
  killMs: 0.9 * ttlMs - killingMs,
});

/**
 * The pause before the next renewal. Holders renew at multiples of `renewMs` on the wall clock, so
 * that their entries share messages and syncs. A wrong clock costs that saving and nothing else:
 * the renewal comes between half of `renewMs` and all of it after the last.
 */
export function renewalPauseMs(ttlMs: Ms, passedMs: Ms, wallMs: Ms): Ms {
  const { renewMs } = timetableOf(ttlMs);
  const sharedMs = Math.max(renewMs - (wallMs % renewMs), renewMs / 2 - passedMs);
  return Math.max(0, Math.min(sharedMs, renewMs - passedMs));
}

/** How long the leader must have seen no renewal. */
export const takeOverAfterMs = (ttlMs: Ms): Ms => ttlMs + takeOverMarginMs;
