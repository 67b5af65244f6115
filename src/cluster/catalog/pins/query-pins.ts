/** Queries about pins, their allocations and what was removed. */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import { above } from '#base/wire/reserved-keys.ts';
import { isPackPinSql } from '../index/packs.ts';
import { defineQuery, pageArgs, pageLimitMax, pageOfRows, statement } from '../query.ts';
import type { PinRow } from '../storage/schema.ts';
import { createdAtMsOf } from './pin-date.ts';
import { isHeadSql, parseLabels, type StoredLabels } from './pin-labels.ts';
import { pinSizeSql } from './pin-sizes.ts';

/** A pin with its policy and its allocation, as queries answer it. */
export interface PinRecord extends StoredLabels {
  readonly cid: CidText;
  readonly name: string;
  /** null until a pin that was made by CID has a complete copy. */
  readonly bytes: number | null;
  readonly blocks: number | null;
  readonly min: number;
  readonly max: number;
  readonly expiresAtMs: Ms | null;
  /** Version of the policy. */
  readonly version: LogIndex;
  readonly createdIndex: LogIndex;
  readonly createdAtMs: Ms;
  readonly allocation: {
    readonly peers: readonly PeerId[];
    /** 0: never allocated. */
    readonly version: LogIndex;
    /** Verified copies, all allocated, that the last change of the allocation relied on. */
    readonly reliesOn: readonly PeerId[];
    readonly term: number;
    readonly reason: string;
  };
}

export interface Tombstone {
  readonly cid: CidText;
  readonly removedIndex: LogIndex;
  readonly removedAtMs: Ms;
}

/**
 * Whether this committed state lets a node drop a copy that it holds: it is not allocated to it,
 * and the entry that last set the allocation relied on at least `min` verified copies elsewhere.
 */
export function mayDrop(pin: PinRecord, peer: PeerId): boolean {
  const { peers, reliesOn } = pin.allocation;
  return !peers.includes(peer) && reliesOn.length >= Math.max(1, pin.min);
}

const columns = `*, ${pinSizeSql} AS size`;
const cid = z.string().min(1).max(128);
/** With true, a query leaves out the pins of packs, which users neither see nor count. */
const ofUsers = z.boolean().optional();
const onlyUsers = (isAsked = false): string => (isAsked ? `AND NOT (${isPackPinSql})` : '');

function pinRecord(raw: Record<string, unknown>): PinRecord {
  const row = raw as PinRow & { size: number | null };
  const stored = parseLabels(row.labels);
  return {
    cid: row.cid,
    name: row.name,
    bytes: row.size,
    blocks: row.blocks,
    min: row.copies_min,
    max: row.copies_max,
    ...stored,
    expiresAtMs: row.expires_at_ms,
    version: row.version,
    createdIndex: row.created_index,
    createdAtMs: createdAtMsOf(stored.labels, row.created_at_ms),
    allocation: {
      peers: JSON.parse(row.peers) as PeerId[],
      version: row.allocation_version,
      reliesOn: JSON.parse(row.relies_on) as PeerId[],
      term: row.allocation_term,
      reason: row.allocation_reason,
    },
  };
}

/** `state` picks pins by how many copies are allocated, against their policy. */
export const pinsList = defineQuery(
  z.object({
    ...pageArgs,
    state: z.enum(['all', 'below-min', 'below-max', 'above-max']).default('all'),
    ofUsers,
  }),
  (db, { after, limit, state, ofUsers }) => {
    const condition = {
      all: '',
      'below-min': 'AND copies < copies_min',
      'below-max': 'AND copies < copies_max',
      'above-max': 'AND copies > copies_max',
    }[state];
    const { items, next } = pageOfRows(
      db,
      `SELECT ${columns} FROM pins WHERE cid > ? ${condition} ${onlyUsers(ofUsers)}
       ORDER BY cid LIMIT ?`,
      { args: [after ?? ''], limit, item: pinRecord, keyOf: (pin) => pin.cid },
    );
    return { pins: items, next };
  },
);

/** The pins of packs by name and CID; with `name`, only those of one source. */
export const pinsPacks = defineQuery(
  z.object({ ...pageArgs, name: z.string().max(512).nullable().default(null) }),
  (db, { after, limit, name }) => {
    const space = after?.indexOf(' ') ?? 0;
    const from =
      after === null ? [name ?? '', ''] : [after.slice(space + 1), after.slice(0, space)];
    const { items, next } = pageOfRows(
      db,
      `SELECT ${columns} FROM pins INDEXED BY pins_of_packs
       WHERE (name, cid) > (?, ?) AND name <= ? AND ${isPackPinSql} ORDER BY name, cid LIMIT ?`,
      {
        args: [...from, name ?? above('')],
        limit,
        item: pinRecord,
        keyOf: (pin) => `${pin.cid} ${pin.name}`,
      },
    );
    return { pins: items, next };
  },
);

function pinOf(db: DatabaseSync, wanted: CidText, ofUsers?: boolean): PinRecord | null {
  const row = statement(db, `SELECT ${columns} FROM pins WHERE cid = ? ${onlyUsers(ofUsers)}`).get(
    wanted,
  );
  return row === undefined ? null : pinRecord(row);
}

/** The pin, or null. */
export const pinsGet = defineQuery(z.object({ cid, ofUsers }), (db, args) =>
  pinOf(db, args.cid, args.ofUsers),
);

/** One item per asked CID, in the order asked; null where there is no pin. */
export const pinsGetMany = defineQuery(
  z.object({ cids: z.array(cid).max(pageLimitMax), ofUsers }),
  (db, args) => ({ pins: args.cids.map((one) => pinOf(db, one, args.ofUsers)) }),
);

/** Pins that have expired at `atMs`, oldest first. */
export const pinsExpired = defineQuery(
  z.object({ atMs: z.number(), limit: pageArgs.limit }),
  (db, { atMs, limit }) => ({
    pins: statement(
      db,
      `SELECT ${columns} FROM pins WHERE expires_at_ms IS NOT NULL AND expires_at_ms <= ?
       ORDER BY expires_at_ms, cid LIMIT ?`,
    )
      .all(atMs, limit)
      .map(pinRecord),
  }),
);

/** The CIDs that are allocated to one peer, in order. */
export const allocationsForPeer = defineQuery(
  z.object({ ...pageArgs, peer: z.string().min(1).max(128) }),
  (db, { peer, after, limit }) => {
    const { items, next } = pageOfRows(
      db,
      'SELECT cid FROM allocated WHERE peer = ? AND cid > ? ORDER BY cid LIMIT ?',
      { args: [peer, after ?? ''], limit, item: (row) => String(row.cid), keyOf: (key) => key },
    );
    return { cids: items, next };
  },
);

/**
 * The peer's pin that is `skip` places after `after`, in a cyclic CID order; null if it has none.
 */
export const allocationsPick = defineQuery(
  z.object({ peer: z.string(), after: z.string(), skip: z.int().min(0).max(pageLimitMax) }),
  (db, { peer, after, skip }) => {
    const sql =
      'SELECT cid FROM allocated WHERE peer = ? AND cid > ? ORDER BY cid LIMIT 1 OFFSET ?';
    const pick = statement(db, sql);
    const row = pick.get(peer, after, skip) ?? pick.get(peer, '', skip);
    return row === undefined ? null : pinOf(db, String(row.cid));
  },
);

const tombstone = (row: Record<string, unknown>): Tombstone => ({
  cid: String(row.cid),
  removedIndex: Number(row.removed_index),
  removedAtMs: Number(row.removed_at_ms),
});

/** The committed removal of a pin that is not there any more, or null. */
export const tombstonesGet = defineQuery(z.object({ cid }), (db, args) => {
  const row = statement(db, 'SELECT * FROM tombstones WHERE cid = ?').get(args.cid);
  return row === undefined ? null : tombstone(row);
});

/** Removed pins above log index `above`, oldest first; level-triggered readers keep the index. */
export const tombstonesList = defineQuery(
  z.object({ above: z.int().min(0).default(0), ...pageArgs }),
  (db, args) => {
    const [index, after] = args.after === null ? [args.above, above('')] : splitCursor(args.after);
    const { items, next } = pageOfRows(
      db,
      `SELECT * FROM tombstones WHERE (removed_index, cid) > (?, ?)
       ORDER BY removed_index, cid LIMIT ?`,
      {
        args: [index, after],
        limit: args.limit,
        item: tombstone,
        keyOf: (one) => `${one.removedIndex} ${one.cid}`,
      },
    );
    return { tombstones: items, next };
  },
);

/** A pin that was put, reallocated or removed by the entry at this index. */
export interface PinChange {
  readonly cid: CidText;
  readonly index: LogIndex;
}

/** Each pin whose last change is above log index `above`, in the order of these changes. */
export const pinsChanged = defineQuery(
  z.object({ above: z.int().min(0), ...pageArgs }),
  (db, args) => {
    const [index, after] = args.after === null ? [args.above, above('')] : splitCursor(args.after);
    const { items, next } = pageOfRows(
      db,
      `SELECT max(version, allocation_version) AS at, cid FROM pins
       WHERE max(version, allocation_version) >= ?1
         AND (max(version, allocation_version) > ?1 OR cid > ?2)
       UNION ALL
       SELECT removed_index, cid FROM tombstones WHERE (removed_index, cid) > (?1, ?2)
       ORDER BY 1, 2 LIMIT ?3`,
      {
        args: [index, after],
        limit: args.limit,
        item: (row): PinChange => ({ cid: String(row.cid), index: Number(row.at) }),
        keyOf: (one) => `${one.index} ${one.cid}`,
      },
    );
    return { changes: items, next };
  },
);

/** A page of `pinsChanged`, with those of its pins that exist. */
export function pinsChangedWhole(db: DatabaseSync, args: Parameters<typeof pinsChanged>[1]) {
  const page = pinsChanged(db, args);
  return { ...page, pins: page.changes.flatMap((change) => pinOf(db, change.cid) ?? []) };
}

/** The newest states of names that were made or reallocated above log index `above`. */
export const pinsChangedHeads = defineQuery(z.object({ above: z.int().min(0) }), (db, args) => {
  const sql = `SELECT ${columns} FROM pins
    WHERE max(version, allocation_version) > ? AND ${isHeadSql} LIMIT ${pageLimitMax}`;
  return { pins: statement(db, sql).all(args.above).map(pinRecord) };
});

/** How many pins have changed above log index `above`. */
export const pinsChangedCount = defineQuery(z.object({ above: z.int().min(0) }), (db, args) => {
  const sql = 'SELECT count(*) AS total FROM pins WHERE max(version, allocation_version) > ?';
  return { count: Number(statement(db, sql).get(args.above)?.total ?? 0) };
});

function splitCursor(cursor: string): [number, string] {
  const space = cursor.indexOf(' ');
  return [Number(cursor.slice(0, space)) || 0, cursor.slice(space + 1)];
}
