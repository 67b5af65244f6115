/**
 * What the public gateway may serve: the current version of each public name, and the pins that
 * have a row `$bw/public/CID`. That row names the entry that created the pin, so it means nothing
 * for a pin of the same CID that is made after a removal.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText } from '../base/brand.ts';
import type { SimpleCommand } from '../wire/command.ts';
import { reservedPrefix } from '../wire/reserved-keys.ts';
import { namesHolding } from './holds.ts';
import { allNames, namesGet } from './names.ts';
import { defineQuery, pageLimitMax } from './query.ts';
import { type IndexRecord, indexGet, indexList } from './query-index.ts';
import { type PinRecord, pinsGet } from './query-pins.ts';

const index = 'content_metadata';
const prefix = `${reservedPrefix}public/`;

export const publicPinsMax = 10_000;

const marks = (row: IndexRecord | null, pin: PinRecord | null): boolean =>
  pin !== null && row?.value.createdIndex === pin.createdIndex;

function isPublicRoot(db: DatabaseSync, cid: CidText): boolean {
  const row = indexGet(db, { index, key: prefix + cid });
  if (row !== null && marks(row, pinsGet(db, { cid }))) return true;
  const isCurrent = namesHolding(db, cid).some((name) => {
    const record = namesGet(db, { name });
    return record?.settings.public === true && record.versions[0].cid === cid;
  });
  return isCurrent && pinsGet(db, { cid }) !== null;
}

/** Whether this CID is the root of something public. */
export const publicHas = defineQuery(z.object({ cid: z.string() }), (db, { cid }) =>
  isPublicRoot(db, cid),
);

/** Those of the CIDs that are the root of something public. */
export const publicAmong = defineQuery(
  z.object({ cids: z.array(z.string()).max(pageLimitMax) }),
  (db, { cids }): CidText[] => cids.filter((cid) => isPublicRoot(db, cid)),
);

function* markRows(db: DatabaseSync): Generator<IndexRecord> {
  let after: string | null = null;
  do {
    const page = indexList(db, { index, prefix, after });
    yield* page.entries;
    after = page.next;
  } while (after !== null);
}

export interface PublicRoots {
  readonly names: { name: string; cid: CidText; domain: string | null }[];
  readonly pins: { cid: CidText; name: string }[];
  /** The CIDs of rows whose pin is gone. */
  readonly stale: CidText[];
}

export const publicList = defineQuery(z.object({}), (db): PublicRoots => {
  const roots: PublicRoots = { names: [], pins: [], stale: [] };
  for (const { name, versions, settings } of allNames(db))
    if (settings.public) roots.names.push({ name, cid: versions[0].cid, domain: settings.domain });
  for (const row of markRows(db)) {
    const cid = row.key.slice(prefix.length);
    const pin = pinsGet(db, { cid });
    if (pin !== null && marks(row, pin)) roots.pins.push({ cid, name: pin.name });
    else roots.stale.push(cid);
  }
  return roots;
});

export const markPublic = ({ cid, createdIndex }: PinRecord): SimpleCommand => ({
  type: 'index.put',
  index,
  key: prefix + cid,
  value: { createdIndex },
  expectedVersion: null,
});

/** It is refused with `not-found` if there is no row. */
export const unmarkPublic = (cid: CidText): SimpleCommand => ({
  type: 'index.rm',
  index,
  key: prefix + cid,
  expectedVersion: null,
});
