/**
 * The leader *seals* a drain before it calls the node drained. From that entry on, no edit relies
 * on the node's copy. `$bw/drain-seal/PEER` names the drain by its entry, so a seal ends with it.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { LogIndex, PeerId } from '../base/brand.ts';
import type { Command } from '../wire/command.ts';
import { reservedPrefix } from '../wire/reserved-keys.ts';
import { defineRow } from '../wire/row.ts';
import { fenceOfAll } from './edit-rows.ts';
import { defineQuery, rowsOf } from './query.ts';
import { readRow } from './query-index.ts';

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
