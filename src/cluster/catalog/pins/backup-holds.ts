/**
 * The reserved rows `$bw/backup-hold/ID`. While one exists, holders keep the copies that a running
 * backup may still have to read, even if their pins are gone. A hold is committed before the
 * backup's snapshot is taken, so a node that sees a later removal also sees the hold.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText } from '#base/brand.ts';
import {
  type BackupHold,
  backupHoldRows,
  backupHoldsMax,
  endingOf,
} from '#base/wire/files/backup-hold.ts';
import { indexList } from '../index/query-index.ts';
import { defineQuery, pageLimitMax } from '../query.ts';
import { pinsGet, tombstonesGet } from './query-pins.ts';

function holdsCopy(db: DatabaseSync, { snapshot }: BackupHold, cid: CidText): boolean {
  if (snapshot === null || snapshot.states.includes(endingOf(cid))) return true;
  return (tombstonesGet(db, { cid })?.removedIndex ?? 0) > snapshot.index;
}

/** The CIDs that have no pin, and whose copies a backup holds. */
export const backupsHeld = defineQuery(
  z.object({ cids: z.array(z.string()).max(pageLimitMax) }),
  (db, { cids }): CidText[] => {
    const { entries } = indexList(db, { ...backupHoldRows.range, limit: backupHoldsMax });
    const holds = entries.flatMap((entry) => backupHoldRows.read(entry)?.value ?? []);
    return cids.filter(
      (cid) => holds.some((hold) => holdsCopy(db, hold, cid)) && pinsGet(db, { cid }) === null,
    );
  },
);
