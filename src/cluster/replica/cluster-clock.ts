/**
 * The wall time by which pins expire. An expired pin is deleted everywhere for good, so the
 * leader's clock is not enough: a majority of the voters' clocks must have reached that time too.
 * Their clocks are known from signed gossip, advanced by this node's monotonic clock. Nothing
 * expires while too few are known. A single voter has only its own clock. New expiry times are
 * based on the same clocks.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { apartMsMax } from '../trust/rules/clocks.ts';
import type { Directory } from './peer-directory.ts';

/** The difference must last this long, because after a suspend earlier gossip looks too old. */
const apartForMs: Ms = 60_000;

type Times = Pick<Directory, 'self' | 'configuration' | 'wallTimeOf'>;

/** The voters' clocks, latest first. `unheardMs` stands in for each unknown one. */
function votersMs(clock: Clock, directory: Times, unheardMs: Ms): Ms[] {
  const [ownMs, { monoMs }] = [clock.wallMs(), clock.now()];
  const shown = (peer: PeerId): Ms | null =>
    peer === directory.self ? ownMs : directory.wallTimeOf(peer, monoMs);
  const times = directory.configuration().voters.map((peer) => shown(peer) ?? unheardMs);
  return times.sort((a, b) => b - a);
}

/** The latest time that a majority has reached for certain; -Infinity while that is unknown. */
export function majorityMs(clock: Clock, directory: Times): Ms {
  const times = votersMs(clock, directory, Number.NEGATIVE_INFINITY);
  return times[Math.floor(times.length / 2)] ?? Number.NEGATIVE_INFINITY;
}

/**
 * The timestamp of a pin entry. It decides whether the existing pin has expired, so a wrong local
 * clock must not discard the settings of a live pin. The local clock is used only while too few
 * others are known.
 */
export function entryWallMs(clock: Clock, directory: Times): Ms {
  const othersMs = majorityMs(clock, directory);
  return Number.isFinite(othersMs) ? Math.floor(othersMs) : clock.wallMs();
}

/**
 * The time from which a pin's lifetime is counted. This machine may be days behind after a suspend
 * or a boot, and an expiry by its clock would already have passed for the others. So this is the
 * latest time that half of the voters may have reached: a pin expires late rather than early.
 */
export function clusterWallMs(clock: Clock, directory: Times): Ms {
  const times = votersMs(clock, directory, Number.POSITIVE_INFINITY);
  const halfMs = times[Math.ceil(times.length / 2) - 1] ?? Number.POSITIVE_INFINITY;
  if (Number.isFinite(halfMs)) return Math.round(Math.max(clock.wallMs(), halfMs));
  throw new AgentError(
    'unavailable',
    "this node does not know the clocks of most voters yet, so it cannot set a pin's " +
      'expiry; try again in a few seconds',
  );
}

export interface ClusterClockDeps {
  readonly clock: Clock;
  readonly directory: Times;
  readonly event: EmitEvent;
}

export function createClusterClock({ clock, directory, event }: ClusterClockDeps): () => Ms {
  let apartSinceMs: Ms | null = null;
  let reported = false;

  function compare(aheadMs: Ms, nowMs: Ms): void {
    if (!Number.isFinite(aheadMs) || Math.abs(aheadMs) <= apartMsMax) {
      apartSinceMs = null;
      reported = false;
      return;
    }
    apartSinceMs ??= nowMs;
    if (reported || nowMs - apartSinceMs < apartForMs) return;
    reported = true;
    const detail = 'the clocks of this leader and of most voters differ; pins expire late';
    event('clocks-apart', { aheadMs: Math.round(aheadMs), detail });
  }

  return () => {
    const ownMs = clock.wallMs();
    const { monoMs } = clock.now();
    const othersMs = majorityMs(clock, directory);
    compare(ownMs - othersMs, monoMs);
    return Math.min(ownMs, othersMs);
  };
}
