/**
 * Decides which pins may be looked up on the IPFS network, where a search tells strangers the CID.
 * Somebody must have asked for that very CID, and the cluster must never have had its content. So
 * whatever was added, synced, edited or shared stays unknown, even when all its copies are lost.
 * So does a CID that was given as `@NAME` or by a path.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, PeerId } from '#base/brand.ts';
import { pinKindOf } from '#base/wire/files/pin-kind.ts';
import { above, privatePrefixes } from '#base/wire/reserved-keys.ts';
import { anyValue, defineRow } from '#base/wire/row.ts';
import { readRow } from '../index/query-index.ts';
import { namesGet } from '../names/names.ts';
import { defineQuery, statement } from '../query.ts';
import { belongsToHolders, holdsGet } from './holds.ts';
import { isDerivedCid } from './pin-sizes.ts';

/** The keys of pinning requests sort newest first. */
export const requestPrefix = `${privatePrefixes.pinning}request/`;
const requestRows = defineRow(
  requestPrefix,
  anyValue<{ cid: CidText; pin: { origins?: string[] } }>(),
);

/** No index leads from a CID to its requests, so only the newest are searched. */
const scannedMax = 10_000;
const requestsMax = 3;

function originsOf(db: DatabaseSync, cid: CidText): string[] {
  const sql = `SELECT key FROM (
      SELECT key, value FROM index_rows WHERE type = ? AND key > ? AND key < ? ORDER BY key LIMIT ?
    ) WHERE instr(value, CAST(? AS BLOB)) > 0 LIMIT ?`;
  const range = [requestRows.range.index, requestPrefix, above(requestPrefix)];
  return statement(db, sql)
    .all(...range, scannedMax, cid, requestsMax)
    .flatMap(({ key }) => readRow(db, requestRows, requestRows.idOf(String(key)))?.value ?? [])
    .flatMap((request) => (request.cid === cid ? (request.pin.origins ?? []) : []));
}

/** The holders of a pin that may be looked up, and the origins of its requests; otherwise null. */
export const pinsFetchPermit = defineQuery(
  z.object({ cid: z.string() }),
  (db, { cid }): { peers: readonly PeerId[]; origins: string[] } | null => {
    const [holds] = holdsGet(db, { cids: [cid] });
    if (!holds?.pin || holds.pin.bytes !== null || pinKindOf(holds.pin) !== 'user') return null;
    if (isDerivedCid(db, cid)) return null;
    const isRequested = holds.count > holds.names.length + holds.shares;
    const isCurrent = holds.names.some((name) => {
      const record = namesGet(db, { name });
      return record?.versions[0].cid === cid && record.settings.listing;
    });
    if (belongsToHolders(holds) && !isRequested && !isCurrent) return null;
    return { peers: holds.pin.allocation.peers, origins: isRequested ? originsOf(db, cid) : [] };
  },
);
