/**
 * A placement is a set of allocated peers with a minimum and a maximum of copies. Pins with the
 * same placement fare alike when a node fails or drains, so the derived table `placements` counts
 * them. Totals over all pins then cost one row per placement, however many pins there are.
 *
 * Triggers maintain the table. It is outside the schema version, because a release that does not
 * know it still keeps it correct.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { PeerId } from '../base/brand.ts';

const rowOf = (row: string): string =>
  `(peers, copies_min, copies_max) = (${row}.peers, ${row}.copies_min, ${row}.copies_max)`;
const countNew = `INSERT INTO placements VALUES (new.peers, new.copies_min, new.copies_max, 1)
  ON CONFLICT DO UPDATE SET pins = pins + 1;`;
const uncountOld = `UPDATE placements SET pins = pins - 1 WHERE ${rowOf('old')};
  DELETE FROM placements WHERE ${rowOf('old')} AND pins = 0;`;

const definition = `
CREATE TABLE placements (peers TEXT NOT NULL, copies_min INTEGER NOT NULL,
  copies_max INTEGER NOT NULL, pins INTEGER NOT NULL, PRIMARY KEY (peers, copies_min, copies_max))
  WITHOUT ROWID, STRICT;
INSERT INTO placements SELECT peers, copies_min, copies_max, count(*) FROM pins GROUP BY 1, 2, 3;
CREATE TRIGGER placements_insert AFTER INSERT ON pins BEGIN ${countNew} END;
CREATE TRIGGER placements_delete AFTER DELETE ON pins BEGIN ${uncountOld} END;
CREATE TRIGGER placements_update AFTER UPDATE ON pins BEGIN ${countNew} ${uncountOld} END;
`;

/** Creates and fills the table if the database lacks it. */
export function ensurePlacements(db: DatabaseSync): void {
  const found = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'placements'").get();
  if (found === undefined) db.exec(`BEGIN IMMEDIATE; ${definition} COMMIT`);
}

export interface Placement {
  readonly peers: readonly PeerId[];
  readonly min: number;
  readonly max: number;
}

/** What a member's state means for all copies that are allocated to it. */
export const holderSchema = z.object({
  peer: z.string(),
  zone: z.string(),
  /** `away` copies count until the repair grace period ends, and `lost` ones no longer do. */
  copies: z.enum(['verified', 'checking', 'away', 'lost']),
  /** False if its copies are replaced up to the maximum, not only up to the minimum. */
  keepsSlot: z.boolean(),
  takesCopies: z.boolean(),
});
export type Holder = z.infer<typeof holderSchema>;
export type Holders = ReadonlyMap<PeerId, Holder>;

export const holdersOf = (list: readonly Holder[]): Holders =>
  new Map(list.map((holder) => [holder.peer, holder]));

/** `checking`: short, unless the copies that are still being checked pass. */
export type ReplicationState = 'placed' | 'checking' | 'short';

const countOf = ({ peers }: Placement, holders: Holders, copies: Holder['copies']): number =>
  peers.filter((peer) => (holders.get(peer)?.copies ?? 'lost') === copies).length;

/** The state of a pin with this placement, unless a holder reports an exception for it. */
export function expectedStateOf(placement: Placement, holders: Holders): ReplicationState {
  const verified = countOf(placement, holders, 'verified');
  if (verified >= placement.min) return 'placed';
  return verified + countOf(placement, holders, 'checking') >= placement.min ? 'checking' : 'short';
}

/** The allocated copies that are not lost. */
export const standingOf = (placement: Placement, holders: Holders): number =>
  placement.peers.length - countOf(placement, holders, 'lost');

/** Whether the planner may want to change this placement, and some node could take part. */
export function isUnsettled(placement: Placement, holders: Holders): boolean {
  const { peers, min, max } = placement;
  if (peers.length > max) return true;
  const slots = peers.filter((peer) => holders.get(peer)?.keepsSlot).length;
  const lacksCopies = standingOf(placement, holders) < min || slots < max;
  const zones = new Set(peers.map((peer) => holders.get(peer)?.zone));
  if (!lacksCopies && zones.size === peers.length) return false;
  for (const { peer, zone, takesCopies } of holders.values())
    if (takesCopies && !peers.includes(peer) && (lacksCopies || !zones.has(zone))) return true;
  return false;
}
