/**
 * Decides whether a daemon is slow, from the typical time of its probes and of the agent's calls.
 * Below a floor it never is. Above it, it must also be much slower than the same daemon on the
 * other members, unless it has reached a ceiling. A verdict needs time to begin, and ends only well
 * below the limit, so a loaded machine does not flap.
 */
import type { Ms } from '#base/brand.ts';
import { medianOf } from '#base/median.ts';
import type { DaemonType } from '#base/wire/enums.ts';

/** The facts of a daemon that hold a typical time. */
export const timeFacts = ['probe_ms', 'call_ms'] as const;
export type TimeFact = (typeof timeFacts)[number];

const probeFloorsMs: Readonly<Record<DaemonType, Ms>> = {
  ipfs: 500,
  ipfs_cluster_service: 1000,
  ipfs_cluster_follow: 1000,
  lotus: 2000,
};
/** Calls read blocks from the disk, many at once. */
const callFloorMs: Ms = 2000;
/** The limit is this multiple of the other members' median, and at most this one of the floor. */
const factor = 4;
const beginsAfterMs: Ms = 10_000;

export interface DaemonTiming {
  readonly type: DaemonType;
  readonly fact: TimeFact;
  /** null: unknown. */
  readonly ownMs: Ms | null;
  /** The same figure of the other members. It is asked for only if the own one is high. */
  readonly othersMs: () => readonly Ms[];
}

export interface Slowness {
  readonly sinceMs: Ms;
  /** null until it has lasted. */
  readonly text: string | null;
}

const secondsOf = (ms: Ms): string => (ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`);

/** The state after a new figure; null means that the daemon is fast enough. */
export function judgeTiming(
  before: Slowness | null,
  timing: DaemonTiming,
  nowMs: Ms,
): Slowness | null {
  const { type, fact, ownMs } = timing;
  const floorMs = fact === 'probe_ms' ? probeFloorsMs[type] : callFloorMs;
  const share = before?.text ? 0.5 : 1;
  if (ownMs === null || ownMs < floorMs * share) return null;
  const others = timing.othersMs();
  const usualMs = medianOf(others);
  if (ownMs < factor * Math.min(usualMs, floorMs) * share) return null;
  const sinceMs = before?.sinceMs ?? nowMs;
  if (nowMs - sinceMs < beginsAfterMs) return { sinceMs, text: null };
  const what = fact === 'probe_ms' ? 'a probe' : "the agent's calls";
  const elsewhere = others.length === 0 ? '' : `, and ${secondsOf(usualMs)} on other members`;
  return { sinceMs, text: `it takes ${secondsOf(ownMs)} to answer ${what}${elsewhere}` };
}
