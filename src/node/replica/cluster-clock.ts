/**
 * The time by which pins expire. What has expired is deleted everywhere, for good, so the leader's
 * own clock is not enough: those of a majority of the voters must have got there, too. They are
 * known from signed gossip, aged by this node's monotonic clock. While too few were heard nothing
 * expires; a single voter has only its own clock. What sets an end goes by the same clocks.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { Clock } from '../../base/clock.ts';
import { AgentError } from '../../base/error.ts';
import type { EmitEvent } from '../../wire/event.ts';
import type { Directory } from './peer-directory.ts';

/** Clocks that differ by more are told of. */
const apartMsMax: Ms = 60_000;
/** It must have lasted: after a machine slept, what it heard before seems older than it is. */
const apartForMs: Ms = 60_000;

type Times = Pick<Directory, 'self' | 'configuration' | 'wallTimeOf'>;

/** What the voters' clocks show, the latest first; `unheardMs` for each that was not heard yet. */
function votersMs(clock: Clock, directory: Times, unheardMs: Ms): Ms[] {
  const [ownMs, { monoMs }] = [clock.wallMs(), clock.now()];
  const shown = (peer: PeerId): Ms | null =>
    peer === directory.self ? ownMs : directory.wallTimeOf(peer, monoMs);
  const times = directory.configuration().voters.map((peer) => shown(peer) ?? unheardMs);
  return times.sort((a, b) => b - a);
}

/** The latest time that a majority has reached for certain. */
function majorityMs(clock: Clock, directory: Times): Ms {
  const times = votersMs(clock, directory, Number.NEGATIVE_INFINITY);
  return times[Math.floor(times.length / 2)] ?? Number.NEGATIVE_INFINITY;
}

/**
 * What an entry about pins carries: whether the pin that is there is over is judged by it, and a
 * clock of this node that is wrong must not take away what is wanted of one that goes on. While too
 * few were heard it is the only one.
 */
export function entryWallMs(clock: Clock, directory: Times): Ms {
  const othersMs = majorityMs(clock, directory);
  return Number.isFinite(othersMs) ? Math.floor(othersMs) : clock.wallMs();
}

/**
 * From when on the time of a pin counts that is to end. This machine may have slept, or just been
 * started, and be days behind: by its clock alone the end would be over for everybody else. So it
 * is the latest time that half of the voters may have reached: a pin ends late rather than early.
 */
export function clusterWallMs(clock: Clock, directory: Times): Ms {
  const times = votersMs(clock, directory, Number.POSITIVE_INFINITY);
  const halfMs = times[Math.ceil(times.length / 2) - 1] ?? Number.POSITIVE_INFINITY;
  if (Number.isFinite(halfMs)) return Math.round(Math.max(clock.wallMs(), halfMs));
  throw new AgentError(
    'unavailable',
    'this node has not heard the clocks of most voters yet, so it sets no end of a pin; ' +
      'try again in some seconds',
  );
}

export interface ClusterClockDeps {
  readonly clock: Clock;
  readonly directory: Times;
  readonly event: EmitEvent;
}

export function createClusterClock({ clock, directory, event }: ClusterClockDeps): () => Ms {
  let apartSinceMs: Ms | null = null;
  let told = false;

  function compare(aheadMs: Ms, nowMs: Ms): void {
    if (!Number.isFinite(aheadMs) || Math.abs(aheadMs) <= apartMsMax) {
      apartSinceMs = null;
      told = false;
      return;
    }
    apartSinceMs ??= nowMs;
    if (told || nowMs - apartSinceMs < apartForMs) return;
    told = true;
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
