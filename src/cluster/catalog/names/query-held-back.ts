/** Finds the names whose old versions pile up. Such a name ends by refusing every write. */
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { defineQuery } from '../query.ts';
import { undoPointsOf } from './name-undo.ts';
import { keptCount, type NameRecord, namesGet, namesWithSurplus } from './names.ts';

/** Search, or the copying of a large version, often delays a few releases for a while. */
const surplusMin = 10;
const overdueMs: Ms = 15 * 60_000;

function isHeldBack(record: NameRecord, wallMs: Ms): boolean {
  const points = undoPointsOf(record.versions, record.settings, wallMs);
  const beyond = record.versions.slice(keptCount(record));
  const surplus = beyond.filter(({ version }) => !points.has(version)).length;
  // This version pushed the oldest one out.
  const first = record.versions[surplus - 1];
  return surplus >= surplusMin && first !== undefined && wallMs - first.atMs >= overdueMs;
}

export const namesHeldBack = defineQuery(
  z.object({ wallMs: z.number() }),
  (db, { wallMs }): string[] =>
    namesWithSurplus(db, {}).filter((name) => {
      const record = namesGet(db, { name });
      return record !== null && isHeldBack(record, wallMs);
    }),
);
