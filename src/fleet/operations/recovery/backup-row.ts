/** What a restored cluster keeps of the old cluster's record of backups. */
import type { Ms } from '#base/brand.ts';
import { monitoringRowOf, monitoringRowSchemas } from '#base/wire/fleet/monitoring-rows.ts';
import type { RowRewrite } from '#cluster/catalog/restore-fixup.ts';
import type { CatalogStore } from '#cluster/log/api.ts';

/**
 * The new cluster has no backup yet. A schedule stays and counts from now: the old job's target
 * refuses the new cluster, and `backup-stale` must fire if nobody sets up another.
 */
export async function backupRowRewrites(catalog: CatalogStore, wallMs: Ms): Promise<RowRewrite[]> {
  const place = monitoringRowOf('backup');
  const { value: stored } = await catalog.query('index.get', place);
  if (stored === null) return [];
  const row = monitoringRowSchemas.backup.parse(stored.value);
  const schedule = row.schedule && { ...row.schedule, sinceMs: wallMs };
  return [{ ...place, value: { ...row, last: null, schedule, targets: [] } }];
}
