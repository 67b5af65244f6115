/**
 * What the cluster knows of its backups: the last complete one, whether a timer is to make them,
 * where their targets are, and what is wrong with those. The commands write all of it.
 */
import type { Ms } from '#base/brand.ts';
import { timeText } from '#base/system/time-text.ts';
import type { BackupRecords, BackupStatus } from './api.ts';
import type { SharedRows } from './shared-rows.ts';

/** The members' clocks may differ by this much. */
const skewMsMax: Ms = 600_000;
const targetsMax = 8;
const pathsMax = 64;

export function createBackupRecords(rows: SharedRows, wallMs: () => Ms): BackupRecords {
  function status(): BackupStatus | null {
    const { last, schedule } = rows.now().backup;
    const sinceMs = last?.atMs ?? schedule?.sinceMs;
    if (sinceMs === undefined) return null;
    const ageMs = Math.round(wallMs() - sinceMs);
    const isFromFuture = ageMs < -skewMsMax;
    return {
      snapshot: last?.snapshot ?? null,
      ...(last?.targetId && { targetId: last.targetId }),
      at: last && timeText(last.atMs),
      ageMs: isFromFuture ? -ageMs : Math.max(0, ageMs),
      ...(isFromFuture && { isFromFuture }),
    };
  }

  return {
    status,
    record: async ({ snapshot, targetId, tookMs, only }, timeoutMs) => {
      const last = {
        snapshot,
        atMs: Math.max(0, wallMs() - tookMs),
        ...(targetId && { targetId }),
      };
      await rows.update(
        'backup',
        (row) => {
          // A backup of some names stands for a whole one only if the timer is limited to them.
          const counts = only === null || row.schedule?.only?.every((name) => only.includes(name));
          return counts ? { ...row, last } : row;
        },
        timeoutMs,
      );
    },
    conditions: () => rows.now().backup.targets,
    paths: () => rows.now().backup.paths ?? [],
    setCondition: (id, change, timeoutMs) =>
      rows.update(
        'backup',
        (row) => {
          const old = row.targets.find((one) => one.id === id);
          const { damage = old?.damage ?? null, shortage = old?.shortage ?? null } = change;
          const own = damage === null && shortage === null ? [] : [{ id, damage, shortage }];
          const others = row.targets.filter((one) => one !== old);
          const targets = [...others, ...own].slice(-targetsMax);
          if (change.pathId === undefined) return { ...row, targets };
          const paths = [...new Set([...(row.paths ?? []), change.pathId])].slice(-pathsMax);
          return { ...row, targets, paths };
        },
        timeoutMs,
      ),
    schedule: (only, timeoutMs) =>
      rows.update(
        'backup',
        (row) => ({ ...row, schedule: { sinceMs: row.schedule?.sinceMs ?? wallMs(), only } }),
        timeoutMs,
      ),
    unschedule: (timeoutMs) =>
      rows.update(
        'backup',
        (row) => ({ ...row, last: null, schedule: null, targets: [] }),
        timeoutMs,
      ),
  };
}
