import { expect, test } from 'vitest';
import { monitoringRowSchemas } from '#base/wire/fleet/monitoring-rows.ts';
import { createBackupRecords } from '#fleet/monitoring/backup-record.ts';
import type { SharedRows } from '#fleet/monitoring/shared-rows.ts';

test.each([
  { job: null, last: null },
  { job: ['photos', 'papers'], last: null },
  { job: ['photos'], last: 'partial' },
])('a backup of one name counts only if it covers the job: $job', async ({ job, last }) => {
  let backup = monitoringRowSchemas.backup.parse({ last: null, schedule: null });
  async function update(_name: string, change: (row: typeof backup) => typeof backup | null) {
    backup = change(backup) ?? backup;
  }
  const rows = { now: () => ({ backup }), update } as unknown as SharedRows;
  const records = createBackupRecords(rows, () => 1000);
  await records.schedule(job, 1);
  await records.record({ snapshot: 'partial', tookMs: 0, only: ['photos'] }, 1);
  expect(records.status()).toMatchObject({ snapshot: last });
});
