/**
 * The leader *seals* a drain before it calls the node drained. From that entry on, no edit relies
 * on the node's copy. `$bw/drain-seal/PEER` names the drain by its entry, so a seal ends with it.
 * `$bw/drain-seal/stop` does the same for the stop reservation.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { LogIndex, PeerId } from '#base/brand.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';
import { stopScope } from '../fleet/apply-operations.ts';
import { readRow } from '../index/query-index.ts';
import { fenceOfAll } from '../names/edit-rows.ts';
import { defineQuery, rowsOf } from '../query.ts';

const sealRows = defineRow(`${reservedPrefix}drain-seal/`, z.object({ drainIndex: z.int() }));

interface Drain {
  readonly peer: PeerId;
  /** The entry that began the drain. */
  readonly drainIndex: LogIndex;
}

export interface DrainSeal extends Drain {
  readonly isSealed: boolean;
}

const drainsSql = 'SELECT peer, at_index AS drainIndex FROM drains ORDER BY peer';

/** Lists every drain. */
export const drainSeals = defineQuery(z.object({}), (db): DrainSeal[] =>
  rowsOf<Drain>(db, drainsSql).map((drain) => ({
    ...drain,
    isSealed: readRow(db, sealRows, drain.peer)?.value.drainIndex === drain.drainIndex,
  })),
);

export const sealedPeersOf = (db: DatabaseSync): PeerId[] =>
  drainSeals(db, {}).flatMap(({ peer, isSealed }) => (isSealed ? peer : []));

/** The fence refuses the edits that chose their holders earlier. Their editors try again. */
export const sealOf = ({ peer, drainIndex }: Drain): Command => ({
  type: 'batch',
  commands: [sealRows.put(peer, { drainIndex }), fenceOfAll],
});

const stopId = 'stop';

export const sealOfStop = (version: LogIndex): Command =>
  sealOf({ peer: stopId, drainIndex: version });

export interface Stopping {
  readonly peer: PeerId;
  readonly expiresAtMs: number;
}

/** The sealed stop reservation, even if it has expired. A daemon's restart gets no seal. */
export function stoppingOf(db: DatabaseSync): Stopping | null {
  const sql = `SELECT owner AS peer, expires_at_ms AS expiresAtMs, at_index AS version
    FROM pauses WHERE scope = ?`;
  const [row] = rowsOf<Stopping & { version: LogIndex }>(db, sql, stopScope);
  return row && readRow(db, sealRows, stopId)?.value.drainIndex === row.version ? row : null;
}
