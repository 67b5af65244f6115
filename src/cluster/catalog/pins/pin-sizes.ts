/**
 * The sizes of pins that were made by CID. Only a complete copy shows the size, and writing it into
 * the pin would change the version that users and holds compare. So it is a reserved row,
 * `$bw/size/CID/BYTES`, which every release can store. The number is in the key, where SQL can read
 * it.
 *
 * The row `$bw/size/CID/`, without a number, says that the CID was taken from the cluster's own
 * content. No release reads it as a size, and each removes it with the sizes when the pin is gone.
 */

import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, PeerId } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { above, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';
import { readRow } from '../index/query-index.ts';
import { defineQuery, pageArgs, statement } from '../query.ts';

const sizeRows = defineRow(`${reservedPrefix}size/`, z.object({}));
const { index, prefix } = sizeRows.range;
/** A page looks at this many rows, so it may be empty before the end. */
const scannedMax = 10_000;

/** The size of the row of `pins`, or NULL. `0` is the character after `/`. */
export const pinSizeSql = `coalesce(pins.bytes, (
  SELECT CAST(substr(size.key, ${prefix.length + 2} + length(pins.cid)) AS INTEGER)
  FROM index_rows AS size WHERE size.type = '${index}'
    AND size.key > '${prefix}' || pins.cid || '/' AND size.key < '${prefix}' || pins.cid || '0'))`;

export const sizePut = (cid: CidText, bytes: number): SimpleCommand =>
  sizeRows.put(`${cid}/${bytes}`, {});

export const derivedPut = (cid: CidText): SimpleCommand => sizeRows.put(`${cid}/`, {});

export const isDerivedCid = (db: DatabaseSync, cid: CidText): boolean =>
  readRow(db, sizeRows, `${cid}/`) !== null;

export const sizeRemove = (key: string): SimpleCommand => sizeRows.remove(sizeRows.idOf(key));

export interface UnsizedPin {
  readonly cid: CidText;
  readonly peers: readonly PeerId[];
}

/** The next pins without a size, in CID order. */
export const sizesMissing = defineQuery(z.object(pageArgs), (db, { after, limit }) => {
  const sql = `SELECT cid, peers, ${pinSizeSql} AS size FROM pins WHERE cid > ? ORDER BY cid`;
  const pins: UnsizedPin[] = [];
  let scanned = 0;
  for (const row of statement(db, sql).iterate(after ?? '')) {
    const cid = String(row.cid);
    if (row.size === null) pins.push({ cid, peers: JSON.parse(String(row.peers)) });
    scanned += 1;
    if (pins.length === limit || scanned === scannedMax) return { pins, next: cid };
  }
  return { pins, next: null };
});

/** The keys of the next sizes whose pin was removed. */
export const sizesUnused = defineQuery(z.object(pageArgs), (db, { after, limit }) => {
  const id = `substr(key, ${prefix.length + 1})`;
  const sql = `SELECT key,
      EXISTS (SELECT 1 FROM pins WHERE cid = substr(${id}, 1, instr(${id}, '/') - 1)) AS used
    FROM index_rows WHERE type = ? AND key > ? AND key < ? ORDER BY key`;
  const keys: string[] = [];
  let scanned = 0;
  for (const row of statement(db, sql).iterate(index, after ?? prefix, above(prefix))) {
    const key = String(row.key);
    if (row.used === 0) keys.push(key);
    scanned += 1;
    if (keys.length === limit || scanned === scannedMax) return { keys, next: key };
  }
  return { keys, next: null };
});
