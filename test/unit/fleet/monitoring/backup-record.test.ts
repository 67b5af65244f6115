/** The record of backups under a wrong clock, and with several targets. */
import { expect, test } from 'vitest';
import { monitoringRowSchemas } from '#base/wire/fleet/monitoring-rows.ts';
import { createBackupRecords } from '#fleet/monitoring/backup-record.ts';
import { backupIncidents } from '#fleet/monitoring/rules/backup-incidents.ts';
import type { SharedRows } from '#fleet/monitoring/shared-rows.ts';

function recordsAt(wallMs: () => number) {
  let backup = monitoringRowSchemas.backup.parse({ last: null, schedule: null });
  async function update(_name: string, change: (row: typeof backup) => typeof backup) {
    backup = change(backup);
  }
  return createBackupRecords({ now: () => ({ backup }), update } as unknown as SharedRows, wallMs);
}

test('a record from the future is not fresh, and the next backup replaces it', async () => {
  let wallMs = 3e9;
  const records = recordsAt(() => wallMs);
  await records.record({ snapshot: 'ahead', tookMs: 0, only: null }, 1);
  wallMs = 1e9;
  expect(records.status()).toMatchObject({ ageMs: 2e9, isFromFuture: true });
  await records.record({ snapshot: 'later', tookMs: 5, only: null }, 1);
  expect(records.status()).toEqual({ snapshot: 'later', at: expect.any(String), ageMs: 5 });
});

test('only a run to the same target ends its incidents', async () => {
  const records = recordsAt(() => 0);
  const healthy = { damage: null, shortage: null };
  await records.setCondition('a', { shortage: '/a is full' }, 1);
  await records.setCondition('a', { damage: '/a is damaged' }, 1);
  await records.setCondition('b', healthy, 1);
  expect(backupIncidents(records.conditions())).toMatchObject([
    { code: 'backup-damaged' },
    { code: 'backup-room' },
  ]);
  await records.setCondition('a', healthy, 1);
  expect(records.conditions()).toEqual([]);
});
