/**
 * Records, for each pin that we share with an ipfs-cluster, how that cluster last listed it. The
 * row is the base of a three-way comparison: it shows which side has changed or removed a pin. It
 * also names the kubo pins that the cluster's peers made, for the time when they have stopped.
 * With one pinset, the row of a removed pin stays, without entries, as long as its tombstone.
 */
import { z } from 'zod';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { above as keyAbove, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { anyValue, defineRow } from '#base/wire/row.ts';
import { indexKeys, readRow } from '../index/query-index.ts';
import { isShared, namesHolding } from '../pins/holds.ts';
import { type PinRecord, pinsGet, tombstonesGet } from '../pins/query-pins.ts';
import { defineQuery, pageLimitMax, statement } from '../query.ts';

export const sharedFields = ['name', 'copies', 'labels', 'expiry'] as const;
export type Digests = Readonly<Record<(typeof sharedFields)[number], string>>;

/** One entry of ipfs-cluster's pinset. Both versions of a CID may have an entry. */
interface Entry {
  /** As they spell it. */
  readonly cid: string;
  readonly direct: boolean;
  /** The ipfs-cluster peers that pin the CID in kubo; null for all. */
  readonly peers: readonly string[] | null;
}

/** `unpinned`: an unpin was seen, but as one of too many. `missing`: none was seen. */
export type HeldReason = 'unpinned' | 'missing';

export interface ClusterPinRow {
  readonly entries: readonly Entry[];
  /** Null for an entry that has no pin here, such as a shard. */
  readonly digests: Digests | null;
  /** When they last wrote the pin, by their clock. */
  readonly writtenAtMs: Ms;
  /** Our pin was not made from theirs. */
  readonly isOwn: boolean;
  /** The pin's id in ipfs-cluster's Pinning Service API, if that may have made the pin. */
  readonly requestId?: string;
  /** The version of our pin for which their entry was written. @default the row's own version */
  readonly pinVersion?: LogIndex;
  /** ipfs-cluster no longer lists the pin, and the operator decides whether to remove it. */
  readonly held?: HeldReason;
}

export const clusterPinRows = defineRow(`${reservedPrefix}cluster-pin/`, anyValue<ClusterPinRow>());

export interface SharedPin {
  readonly cid: CidText;
  readonly pin: PinRecord | null;
  /** The time of the pin's tombstone; null without one. */
  readonly removedAtMs: Ms | null;
  /** The cluster itself, a name or a share needs the pin, so they cannot end it. */
  readonly isNeeded: boolean;
  readonly row: ClusterPinRow | null;
  /** 0 without a row. */
  readonly rowVersion: LogIndex;
}

export const clusterPinsGet = defineQuery(
  z.object({ cids: z.array(z.string()).max(pageLimitMax) }),
  (db, { cids }): SharedPin[] =>
    cids.map((cid) => {
      const pin = pinsGet(db, { cid });
      const row = readRow(db, clusterPinRows, cid);
      return {
        cid,
        pin,
        removedAtMs: pin === null ? (tombstonesGet(db, { cid })?.removedAtMs ?? null) : null,
        isNeeded:
          pin !== null && (isPackPin(pin) || namesHolding(db, cid).length > 0 || isShared(db, cid)),
        row: row?.value ?? null,
        rowVersion: row?.version ?? 0,
      };
    }),
);

/** A page of the CIDs that have a row. */
export const clusterPinsList = defineQuery(
  z.object({ after: z.string().nullable(), limit: z.int().min(1).max(pageLimitMax) }),
  (db, { after, limit }) => {
    const { range, at, idOf } = clusterPinRows;
    const page = indexKeys(db, { ...range, after: after && at(after).key, limit });
    const cids = page.keys.map(idOf);
    return { cids, next: page.next === null ? null : (cids.at(-1) ?? null) };
  },
);

/** Of a page of the rows, the CIDs of those that were written after the index `above`. */
export const clusterPinsChanged = defineQuery(
  z.object({ above: z.int().min(0), after: z.string().nullable() }),
  (db, { above, after }) => {
    const { range, at, idOf } = clusterPinRows;
    const sql = `SELECT key, version FROM index_rows
      WHERE type = ? AND key > ? AND key < ? ORDER BY key LIMIT ?`;
    const from = after === null ? range.prefix : at(after).key;
    const rows = statement(db, sql).all(range.index, from, keyAbove(range.prefix), pageLimitMax);
    const changed = rows.filter(({ version }) => Number(version) > above);
    return {
      cids: changed.map(({ key }) => idOf(String(key))),
      examined: rows.length,
      next: rows.length < pageLimitMax ? null : idOf(String(rows.at(-1)?.key)),
    };
  },
);

/** Null removes the row. The command fails if the row has changed since it was read. */
export const writeRow = (
  { cid, rowVersion }: SharedPin,
  row: ClusterPinRow | null,
): SimpleCommand => clusterPinRows.write(cid, row, rowVersion);
