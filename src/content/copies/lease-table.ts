/**
 * Records the copies that exist on a lease: those that were stored before their log entry, and the
 * states of names, whose pins leave no tombstone. replication/holder/leases.ts decides when such a
 * copy may go. Losing a row only keeps a copy for longer.
 */
import type { CidText, EpochId } from '#base/brand.ts';
import type { Lease, StoredLease } from '../api.ts';
import type { ContentDb } from '../stores/content-db.ts';

export interface LeaseTable {
  /** Lists all leases. Those that are put from now on belong to this epoch. */
  open(epoch: EpochId): StoredLease[];
  /** The row is durable with the next durable transaction, or at once with `isDurable`. */
  put(cid: CidText, lease: Lease, isDurable: boolean): void;
  /** Leases the copies of adds, apart from those that have a lease. */
  putForAdds(cids: readonly CidText[]): void;
  remove(cids: readonly CidText[]): void;
  /** Like `remove`, but only for leases on which no edit relies. */
  removeOfAdds(cids: readonly CidText[]): void;
}

export function createLeaseTable(db: ContentDb): LeaseTable {
  const { sql } = db;
  const upsert = sql.prepare(
    `INSERT INTO leases VALUES (?1, ?2, ?3, ?4) ON CONFLICT DO UPDATE
     SET name = ?2, at_index = ?3, epoch = ?4 WHERE (name, at_index, epoch) <> (?2, ?3, ?4)`,
  );
  const insertForAdds = sql.prepare(
    "INSERT OR IGNORE INTO leases SELECT value, '', 0, ?2 FROM json_each(?1)",
  );
  const among = 'cid IN (SELECT value FROM json_each(?))';
  const remove = sql.prepare(`DELETE FROM leases WHERE ${among}`);
  const removeOfAdds = sql.prepare(`DELETE FROM leases WHERE ${among} AND at_index = 0`);
  const all = sql.prepare('SELECT cid, name, at_index, epoch FROM leases');
  let current: EpochId = '';

  return {
    open: (epoch) => {
      current = epoch;
      return all.all().map((row) => ({
        cid: String(row.cid),
        name: String(row.name),
        index: Number(row.at_index),
        isOfEpoch: row.epoch === epoch,
      }));
    },
    put: (cid, { name, index }, isDurable) => {
      const write = (): void => void upsert.run(cid, name, index, current);
      return isDurable ? db.durably(write) : write();
    },
    putForAdds: (cids) => void insertForAdds.run(JSON.stringify(cids), current),
    remove: (cids) => void remove.run(JSON.stringify(cids)),
    removeOfAdds: (cids) => void removeOfAdds.run(JSON.stringify(cids)),
  };
}
