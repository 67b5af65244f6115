/**
 * The hold of a running backup on the copies of its snapshot
 * (cluster/catalog/pins/backup-holds.ts).
 */
import { z } from 'zod';
import type { CidText, Ms } from '../../brand.ts';
import { reservedPrefix } from '../reserved-keys.ts';
import { defineRow } from '../row.ts';

export const backupHoldsMax = 8;
/** A hold that is not renewed ends after this time. */
export const backupHoldMs: Ms = 5 * 60_000;
export const heldStatesMax = 20_000;
const endingCharacters = 8;

/** Stands for a CID in a hold. A collision only keeps a copy until the backup ends. */
export const endingOf = (cid: CidText): string => cid.slice(-endingCharacters);

/** What the snapshot has, once it is taken. */
export const heldSnapshotSchema = z.object({
  index: z
    .int()
    .min(0)
    .describe('The log entry of the snapshot. Copies of pins removed later are held'),
  states: z
    .array(z.string().length(endingCharacters))
    .max(heldStatesMax)
    .describe('The last 8 characters of each CID that an edit has made; those leave no tombstone'),
});

const backupHoldSchema = z.object({
  untilMs: z.number(),
  /** null: every copy is held. */
  snapshot: heldSnapshotSchema.nullable(),
});
export type BackupHold = z.infer<typeof backupHoldSchema>;

export const backupHoldRows = defineRow(`${reservedPrefix}backup-hold/`, backupHoldSchema);
