/**
 * Detects a flapping member. A bounded counter grows each time the member returns, and decays while
 * it stays up. The member flaps from when the counter is full until it has decayed to zero. A
 * restart, an upgrade with three restarts or a rolling restart never fills it. A restart every 30
 * seconds fills it within three minutes, and a link lost every minute within five.
 */
import type { Ms } from '#base/brand.ts';

/** The counter's limit, which keeps the recovery time the same after any number of returns. */
const returnsMax = 5;
/** Staying up this long takes one return off the counter. */
const fadeMs: Ms = 120_000;
/** One return is seen several times (link, gossip, new incarnation); this window merges them. */
const oneReturnMs: Ms = 20_000;

export interface Flaps {
  /** The count at `backMs`, the time of the last return. */
  readonly returns: number;
  readonly backMs: Ms;
  readonly flapping: boolean;
}

export const noFlaps: Flaps = { returns: 0, backMs: Number.NEGATIVE_INFINITY, flapping: false };

/** Records a return now; the member had stayed up until `goneMs`. */
export function afterReturn(flaps: Flaps, goneMs: Ms, nowMs: Ms): Flaps {
  if (nowMs - flaps.backMs < oneReturnMs) return flaps;
  const faded = Math.floor(Math.max(0, goneMs - flaps.backMs) / fadeMs);
  const before = Math.max(0, flaps.returns - faded);
  const returns = Math.min(returnsMax, before + 1);
  const flapping = returns === returnsMax || (flaps.flapping && before > 0);
  return { returns, backMs: nowMs, flapping };
}

/** How much longer the member must stay up to count as stable; 0 if it already does. */
export function flapsForMs({ returns, backMs, flapping }: Flaps, nowMs: Ms): Ms {
  return flapping ? Math.max(0, backMs + returns * fadeMs - nowMs) : 0;
}
