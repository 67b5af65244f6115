/**
 * The leader's count of the time since each lock was renewed. It runs on the leader's monotonic
 * clock, and each leader starts from nothing, so an election never shortens a lock's life.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { lockTtlMsMax } from '#base/wire/fleet/lock.ts';
import { type LockRow, planEnd } from './changes.ts';
import { takeOverAfterMs } from './timetable.ts';

export interface ClockReading {
  /** Read after the rows. */
  readonly monoMs: Ms;
  /** The wall time that most voters have reached. */
  readonly reachedWallMs: Ms;
}

export interface TakeOverWatch {
  /** The ends of the locks that have run out. Each loses against a renewal in flight. */
  due(rows: readonly LockRow[], clocks: ClockReading): Command[];
  /** Whether this leader has led for so long that no job of an earlier epoch can still run. */
  hasOutlastedEpochs(monoMs: Ms): boolean;
}

interface Sighting {
  readonly version: LogIndex;
  readonly sinceMs: Ms;
}

export function createTakeOverWatch(beganMs: Ms): TakeOverWatch {
  let sightings = new Map<string, Sighting>();
  return {
    due(rows, { monoMs, reachedWallMs }) {
      const before = sightings;
      sightings = new Map();
      return rows.flatMap((row) => {
        const { id, value, version } = row;
        const last = before.get(id);
        const sinceMs = last?.version === version ? last.sinceMs : monoMs;
        sightings.set(id, { version, sinceMs });
        const isOver =
          value.heldUntilMs === null
            ? monoMs - sinceMs >= takeOverAfterMs(value.ttlMs)
            : reachedWallMs >= value.heldUntilMs;
        return isOver ? [planEnd(row, reachedWallMs)] : [];
      });
    },
    hasOutlastedEpochs: (monoMs) => monoMs - beganMs >= takeOverAfterMs(lockTtlMsMax),
  };
}
