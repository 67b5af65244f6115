/** The queries behind settings, alerts and what-if. */
import { z } from 'zod';
import type { CidText, LogIndex } from '#base/brand.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import {
  type MonitoringRowName,
  monitoringRowNames,
  monitoringRowOf,
} from '#base/wire/fleet/monitoring-rows.ts';
import { type IndexRecord, indexGet } from '../index/query-index.ts';
import { parseLabels, ruleTextOf } from '../pins/pin-labels.ts';
import { pinSizeSql } from '../pins/pin-sizes.ts';
import { defineQuery, pageArgs, statement } from '../query.ts';
import type { Placement } from '../replication/placements.ts';
import type { PinRow } from '../storage/schema.ts';

export interface ChangedRow extends Pick<IndexRecord, 'value' | 'version'> {
  readonly name: MonitoringRowName;
}

/** The monitoring rows whose version is not the given one. A missing row has version 0. */
export const monitoringChanged = defineQuery(
  z.partialRecord(z.enum(monitoringRowNames), z.int().min(0)),
  (db, known): ChangedRow[] =>
    monitoringRowNames.flatMap((name) => {
      const place = monitoringRowOf(name);
      const sql = 'SELECT version FROM index_rows WHERE type = ? AND key = ?';
      const version: LogIndex = Number(
        statement(db, sql).get(place.index, place.key)?.version ?? 0,
      );
      if (version === known[name]) return [];
      const row = indexGet(db, place);
      return [{ name, version, value: row?.value ?? {} }];
    }),
);

/** Pins with the same allocation and policy. They fare alike when nodes fail. */
export interface PinGroup extends Placement {
  /** The CID of one pin of the group. */
  readonly cid: CidText;
  /** Without those of packs, whose bytes count all the same. */
  readonly pins: number;
  /** The sum of the known sizes. */
  readonly bytes: number;
}

export interface PinGroupPage {
  readonly groups: readonly PinGroup[];
  /** The allocated pins of this page whose size is not known. */
  readonly unsized: number;
  readonly next: CidText | null;
}

/** Groups the next `limit` pins in CID order. */
export const pinsGrouped = defineQuery(
  z.object({ after: pageArgs.after, limit: z.int().min(1).max(20_000).default(5000) }),
  (db, { after, limit }): PinGroupPage => {
    const sql = `SELECT cid, name, peers, copies_min, copies_max, ${pinSizeSql} AS bytes, labels
      FROM pins WHERE cid > ? ORDER BY cid LIMIT ?`;
    const groups = new Map<string, PinGroup & { pins: number; bytes: number }>();
    const rows = statement(db, sql).all(after ?? '', limit) as unknown as PinRow[];
    for (const { cid, name, peers, copies_min: min, copies_max: max, bytes, labels } of rows) {
      const key = `${min} ${max} ${peers} ${ruleTextOf(labels)}`;
      const group = groups.get(key) ?? {
        cid,
        peers: JSON.parse(peers),
        min,
        max,
        on: parseLabels(labels).on,
        pins: 0,
        bytes: 0,
      };
      group.pins += Number(!isPackPin({ name }));
      group.bytes += bytes ?? 0;
      groups.set(key, group);
    }
    const unsized = rows.filter(({ bytes, peers }) => bytes === null && peers !== '[]').length;
    return { groups: [...groups.values()], unsized, next: rows[limit - 1]?.cid ?? null };
  },
);
