/**
 * Whether a member keeps coming and going: a counter that grows with each return, up to a small
 * number, and fades while the member stays. It flaps once the counter is full, until it has faded
 * to nothing. A restart, an update with three of them or a turn in a rolling restart never fill it;
 * a restart every 30 seconds does within three minutes, a link that is lost every minute within
 * five.
 */
import type { Ms } from '../../base/brand.ts';

/** So many returns fill the counter: steadiness is won back in the same time after a thousand. */
const returnsMax = 5;
/** Staying for so long takes one return off. */
const fadeMs: Ms = 120_000;
/** One return is seen several times: as a link, as a word of others, as a new incarnation. */
const oneReturnMs: Ms = 20_000;

export interface Flaps {
  /** As of `backMs`, when the last return was. */
  readonly returns: number;
  readonly backMs: Ms;
  readonly flapping: boolean;
}

export const noFlaps: Flaps = { returns: 0, backMs: Number.NEGATIVE_INFINITY, flapping: false };

/** It is back now; `goneMs`: until then it had stayed. */
export function afterReturn(flaps: Flaps, goneMs: Ms, nowMs: Ms): Flaps {
  if (nowMs - flaps.backMs < oneReturnMs) return flaps;
  const faded = Math.floor(Math.max(0, goneMs - flaps.backMs) / fadeMs);
  const before = Math.max(0, flaps.returns - faded);
  const returns = Math.min(returnsMax, before + 1);
  const flapping = returns === returnsMax || (flaps.flapping && before > 0);
  return { returns, backMs: nowMs, flapping };
}

/** For how long it has to stay from now on until it counts as steady; 0: it does. */
export function flapsForMs({ returns, backMs, flapping }: Flaps, nowMs: Ms): Ms {
  return flapping ? Math.max(0, backMs + returns * fadeMs - nowMs) : 0;
}
