/** The backup records over a catalog that needs no cluster. */
import { queries } from '#cluster/catalog/queries.ts';
import type { IndexedQuery } from '#cluster/log/api.ts';
import { createBackupRecords } from '#fleet/monitoring/backup-record.ts';
import { createSharedRows } from '#fleet/monitoring/shared-rows.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';

export function openBackupRecords() {
  const bench = createBench();
  let appliedIndex = 0;
  const rows = createSharedRows({
    appliedIndex: () => ++appliedIndex,
    query: (async (_name: string, versions: never) => ({
      value: queries['monitoring.changed'](bench.db, versions),
      appliedIndex,
    })) as IndexedQuery,
    catchUp: async () => undefined,
    propose: async (command) => bench.run(command),
    onChange: () => undefined,
  });
  return { catalog: bench.catalog, rows, records: createBackupRecords(rows, () => 1e12) };
}
