/**
 * Lifeguard's local health multiplier (Dadgar et al. 2018): a level from 0 to `doubtMax` that
 * stretches this node's timeouts, so that a struggling node is slower to accuse others. It grows
 * when the event loop stalls, when indirect probes get no reply, and when others accuse this node.
 * Otherwise it decays.
 */
import type { Ms } from '#base/brand.ts';

export const doubtMax = 8;
/** Lag below this is the noise of a busy machine. */
export const lagMsMin: Ms = 250;
/** The event-loop lag that raises the level by one. */
const lagMsPerStep: Ms = 500;
const fadeMs: Ms = 2000;

export interface LocalHealth {
  level(): number;
  /** Raises the level by `by`. */
  grow(by: number, nowMs: Ms): void;
  /** Records that the event loop stalled for `ms`. */
  stoodStill(ms: Ms, nowMs: Ms): void;
  /** Decays the level by the elapsed time; call it periodically. */
  fade(nowMs: Ms): void;
  /** Scales a timeout by the level. */
  stretch(ms: Ms): Ms;
}

/** A timer that is this late shows a lack of CPU, although it is no stall yet. */
export const strainMsMin: Ms = 100;

export function createLocalHealth(startMs: Ms): LocalHealth {
  let level = 0;
  let changedMs = startMs;
  const grow = (by: number, nowMs: Ms): void => {
    if (by <= 0) return;
    level = Math.min(doubtMax, level + by);
    changedMs = nowMs;
  };
  return {
    level: () => level,
    grow,
    stoodStill: (ms, nowMs) => {
      if (ms >= lagMsMin) grow(Math.ceil(ms / lagMsPerStep), nowMs);
    },
    fade: (nowMs) => {
      const steps = Math.floor((nowMs - changedMs) / fadeMs);
      if (steps <= 0) return;
      level = Math.max(0, level - steps);
      changedMs += steps * fadeMs;
    },
    stretch: (ms) => ms * (1 + level),
  };
}
