/**
 * What the public gateway may serve: the current version of each public name, and the pins that
 * have a row `$bw/public/CID`. That row names the entry that created the pin, so it means nothing
 * for a pin of the same CID that is made after a removal.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import type { Row } from '#base/wire/row.ts';
import { defineRow } from '#base/wire/row.ts';
import { indexList, readRow } from '../index/query-index.ts';
import {
  allNames,
  type Fallback,
  fallbackOf,
  isSite,
  type NameSettings,
  namesGet,
  type PublicAction,
} from '../names/names.ts';
import { allPages, defineQuery, pageLimitMax } from '../query.ts';
import { namesHolding } from './holds.ts';
import { type PinRecord, pinsGet } from './query-pins.ts';

const markSchema = z.object({ createdIndex: z.number(), isSuspended: z.boolean().optional() });
export const markRows = defineRow(`${reservedPrefix}public/`, markSchema);

export const publicPinsMax = 10_000;

const marks = (row: Row<z.infer<typeof markSchema>> | null, pin: PinRecord | null): boolean =>
  pin !== null && row?.value.createdIndex === pin.createdIndex;

/** `counts` chooses among the public names. */
function isPublicRoot(
  db: DatabaseSync,
  cid: CidText,
  counts: (settings: NameSettings) => boolean = () => true,
): boolean {
  const row = readRow(db, markRows, cid);
  if (row !== null && !row.value.isSuspended && marks(row, pinsGet(db, { cid }))) return true;
  const isCurrent = namesHolding(db, cid).some((name) => {
    const record = namesGet(db, { name });
    if (record === null || !counts(record.settings)) return false;
    return record.settings.public && record.versions[0].cid === cid;
  });
  return isCurrent && pinsGet(db, { cid }) !== null;
}

/** Whether this CID is the root of something public. */
export const publicHas = defineQuery(z.object({ cid: z.string() }), (db, { cid }) =>
  isPublicRoot(db, cid),
);

/** Whether visitors may start at this root's CID. A name without listings is reached by name. */
export const publicByCid = defineQuery(z.object({ cid: z.string() }), (db, { cid }) =>
  isPublicRoot(db, cid, ({ listing }) => listing),
);

/** Leaves out the names that only a bucket policy has made public. */
export const publicSiteByCid = defineQuery(z.object({ cid: z.string() }), (db, { cid }) =>
  isPublicRoot(db, cid, (settings) => settings.listing && isSite(settings)),
);

/** The CIDs that are the root of something public. */
export const publicAmong = defineQuery(
  z.object({ cids: z.array(z.string()).max(pageLimitMax) }),
  (db, { cids }): CidText[] => cids.filter((cid) => isPublicRoot(db, cid)),
);

export interface PublicRoots {
  readonly names: {
    name: string;
    cid: CidText;
    domain: string | null;
    fallback: Fallback | null;
    s3Actions?: PublicAction[];
  }[];
  readonly pins: { cid: CidText; name: string }[];
  /** The pins that were public before a restore. */
  readonly suspended: { cid: CidText; name: string }[];
  /** The CIDs of rows whose pin is gone. */
  readonly stale: CidText[];
}

export const publicList = defineQuery(z.object({}), (db): PublicRoots => {
  const roots: PublicRoots = { names: [], pins: [], suspended: [], stale: [] };
  for (const record of allNames(db)) {
    const { name, versions, settings } = record;
    if (!settings.public) continue;
    const fallback = fallbackOf(record);
    const s3 = settings.bucketPolicy && { s3Actions: [...settings.bucketPolicy.actions] };
    roots.names.push({ name, cid: versions[0].cid, domain: settings.domain, fallback, ...s3 });
  }
  for (const { entries } of allPages((after) => indexList(db, { ...markRows.range, after })))
    for (const entry of entries) {
      const cid = markRows.idOf(entry.key);
      const pin = pinsGet(db, { cid });
      const row = markRows.read(entry);
      if (pin !== null && marks(row, pin))
        roots[row?.value.isSuspended ? 'suspended' : 'pins'].push({ cid, name: pin.name });
      else roots.stale.push(cid);
    }
  return roots;
});

export const markPublic = ({ cid, createdIndex }: PinRecord): SimpleCommand =>
  markRows.put(cid, { createdIndex });

/** The command is refused with `not-found` if there is no row. */
export const unmarkPublic = (cid: CidText): SimpleCommand => markRows.remove(cid);

/** The commands that end the marks of these CIDs. They fail if a mark has changed since. */
export const publicUnmarks = defineQuery(
  z.object({ cids: z.array(z.string()).max(pageLimitMax) }),
  (db, { cids }): SimpleCommand[] =>
    cids.flatMap((cid) => {
      const row = readRow(db, markRows, cid);
      return row === null ? [] : [markRows.remove(cid, row.version)];
    }),
);

/** Whether the row of `pins` has a mark, in SQL. */
export const isMarkedSql = `EXISTS (SELECT 1 FROM index_rows
  WHERE type = '${markRows.range.index}' AND key = '${markRows.range.prefix}' || cid)`;
