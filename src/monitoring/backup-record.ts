/**
 * What the cluster knows of its backups: the last complete one, and whether a timer is to make
 * them. The command writes both, and the alert `backup-stale` is judged on their age.
 */
import type { Ms } from '../base/brand.ts';
import { timeText } from '../system/time-text.ts';
import type { BackupRecords, BackupStatus } from './api.ts';
import type { SharedRows } from './shared-rows.ts';

export function createBackupRecords(rows: SharedRows, wallMs: () => Ms): BackupRecords {
  function status(): BackupStatus | null {
    const { last, schedule } = rows.now().backup;
    const sinceMs = last?.atMs ?? schedule?.sinceMs;
    if (sinceMs === undefined) return null;
    return {
      snapshot: last?.snapshot ?? null,
      at: last && timeText(last.atMs),
      ageMs: Math.max(0, Math.round(wallMs() - sinceMs)),
    };
  }

  return {
    status,
    record: async ({ snapshot, tookMs, only }, timeoutMs) => {
      const last = { snapshot, atMs: Math.max(0, wallMs() - tookMs) };
      await rows.update(
        'backup',
        (row) => {
          // A backup of some names stands for a whole one only if the timer is limited to them.
          const counts = only === null || row.schedule?.only?.every((name) => only.includes(name));
          return counts && last.atMs >= (row.last?.atMs ?? 0) ? { ...row, last } : row;
        },
        timeoutMs,
      );
    },
    schedule: (only, timeoutMs) =>
      rows.update(
        'backup',
        (row) => ({ ...row, schedule: { sinceMs: row.schedule?.sinceMs ?? wallMs(), only } }),
        timeoutMs,
      ),
    unschedule: (timeoutMs) =>
      rows.update('backup', (row) => ({ ...row, last: null, schedule: null }), timeoutMs),
  };
}
