/**
 * Decides when a failed daemon may start again, using jittered exponential backoff, a cool-down
 * after each heal, and a budget per time window. It knows nothing about processes.
 *
 * Invariant: no window of one cool-down contains more than `startsMax` automatic starts.
 */

import { assert } from '#base/assert.ts';
import { backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import { type Cause, isCold, type SupervisePolicy, type SuperviseRecord } from './api.ts';

/** A cool-down is stretched by up to this fraction, so a fleet does not restart in lockstep. */
const jitterShare = 0.1;
const failuresCountedMax = 1_000_000;

type Kept = Pick<SuperviseRecord, 'failures' | 'restarts' | 'lastHealMs'>;

export interface RetryBudget {
  kept(): Kept;
  /** Whether there were enough failures in a row for a crash loop. */
  loops(): boolean;
  /** Counts a failure. `afterSuccess` restarts the count at one. */
  failed(afterSuccess: boolean): void;
  forgive(): void;
  /** When the next automatic start is due. With `wasReady`, the last heal's cool-down applies. */
  dueAtMs(cause: Cause, wasReady: boolean, nowMs: Ms): Ms;
  /** When a running daemon that is silent may be healed. */
  healAtMs(nowMs: Ms): Ms;
  affordable(nowMs: Ms): boolean;
  spend(nowMs: Ms): void;
}

export function createRetryBudget(
  policy: SupervisePolicy,
  restored: Kept,
  prng: Prng,
): RetryBudget {
  let { failures, restarts, lastHealMs } = restored;
  /** Automatic starts of the last cool-down, oldest first; at most `startsMax`. */
  let startsMs: Ms[] = [];

  const coolFrom = (fromMs: Ms): Ms => fromMs + policy.coolDownMs * prng.range(1, 1 + jitterShare);
  const loops = (): boolean => failures >= policy.failuresMax;
  const freeMs = (nowMs: Ms): Ms => {
    startsMs = startsMs.filter((atMs) => atMs + policy.coolDownMs > nowMs);
    const [oldest] = startsMs;
    return startsMs.length < policy.startsMax || oldest === undefined
      ? nowMs
      : oldest + policy.coolDownMs;
  };

  return {
    kept: () => ({ failures, restarts, lastHealMs }),
    loops,
    failed: (afterSuccess) => {
      failures = afterSuccess ? 1 : Math.min(failures + 1, failuresCountedMax);
    },
    forgive: () => {
      failures = 0;
    },
    dueAtMs: (cause, wasReady, nowMs) => {
      if (isCold(cause) || loops()) return coolFrom(nowMs);
      const backoff = { firstMs: policy.backoffMsMin, maxMs: policy.backoffMsMax };
      const pauseMs = backoffMs(backoff, failures) * prng.range(0.5, 1);
      const cooledMs = wasReady && lastHealMs !== null ? coolFrom(lastHealMs) : nowMs;
      return Math.max(nowMs + pauseMs, cooledMs, freeMs(nowMs));
    },
    healAtMs: (nowMs) => (lastHealMs === null ? nowMs : Math.max(nowMs, coolFrom(lastHealMs))),
    affordable: (nowMs) => freeMs(nowMs) <= nowMs,
    spend: (nowMs) => {
      startsMs.push(nowMs);
      assert(startsMs.length <= policy.startsMax, 'automatic starts stay within their budget');
      lastHealMs = nowMs;
      restarts += 1;
    },
  };
}
