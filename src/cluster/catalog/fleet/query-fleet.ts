/** Queries about the nodes' tags, what each node holds, and the pins that new ones replace. */
import { z } from 'zod';
import type { CidText, PeerId } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { type Tags, tagsSchema } from '#base/wire/files/pin-rule.ts';
import { above, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';
import { isPackPinSql } from '../index/packs.ts';
import { givenLabel } from '../pins/given-cid.ts';
import { pinSizeSql } from '../pins/pin-sizes.ts';
import { defineQuery, pageLimitMax, rowsOf, statement } from '../query.ts';
import { placementsOf } from '../replication/query-placements.ts';

/** Each node keeps its tags in the row of its peer id. */
const tagRows = defineRow<Tags>(`${reservedPrefix}tags/`, tagsSchema);

export const tagsPut = (peer: PeerId, tags: Tags): SimpleCommand => tagRows.put(peer, tags);

/** The tags by peer id. A row that this release cannot read counts as no tags. */
export const nodesTags = defineQuery(z.object({}), (db): Readonly<Record<PeerId, Tags>> => {
  const { index, prefix } = tagRows.range;
  const sql = 'SELECT key, value FROM index_rows WHERE type = ? AND key > ? AND key < ?';
  const rows = statement(db, sql).all(index, prefix, above(prefix));
  return Object.fromEntries(
    rows.map(({ key, value }) => [
      tagRows.idOf(String(key)),
      tagsSchema.safeParse(decodeCbor(value as Uint8Array)).data ?? {},
    ]),
  );
});

/** How many of the users' pins are allocated to each peer. */
export const allocationsCounts = defineQuery(z.object({}), (db): Record<PeerId, number> => {
  const counts = new Map<PeerId, number>();
  for (const { peers, pins, packs } of placementsOf(db))
    for (const peer of peers) counts.set(peer, (counts.get(peer) ?? 0) + pins - packs);
  return Object.fromEntries(counts);
});

export interface LabelTotal {
  readonly key: string;
  readonly value: string;
  readonly pins: number;
  /** The known sizes, once and with every allocated copy. */
  readonly bytes: number;
  readonly bytesWithCopies: number;
}

/** The labels with the most bytes. It scans all pins. */
export const pinsByLabel = defineQuery(
  z.object({ limit: z.int().min(1).max(pageLimitMax) }),
  (db, { limit }): LabelTotal[] => {
    const sql = `SELECT label.key AS key, label.value AS value, count(*) AS pins,
        total(${pinSizeSql}) AS bytes, total(${pinSizeSql} * copies) AS bytesWithCopies
      FROM pins, json_each(labels) AS label
      WHERE labels <> '{}' AND label.key <> ? AND instr(label.key, ?) <> 1
      GROUP BY 1, 2 ORDER BY 4 DESC, 3 DESC, 1, 2 LIMIT ?`;
    return rowsOf(db, sql, givenLabel, reservedPrefix, limit);
  },
);

/** A pin of a single block shares nothing with its successor. */
const isVersionSql = `name <> '' AND blocks IS NOT 1 AND NOT (${isPackPinSql})`;

/** The index is outside the schema version, so it needs no migration. */
export const versionIndex = `CREATE INDEX IF NOT EXISTS pins_by_name ON pins (name, created_index)
  WHERE ${isVersionSql}`;

export interface Predecessor {
  readonly cid: CidText;
  readonly peers: readonly PeerId[];
  readonly bytes: number | null;
}

const successorSchema = z.object({ name: z.string(), replaces: z.string().optional() });

/** For each new pin, the one that it names as replaced, or the newest allocated one of its name. */
export const pinsPredecessors = defineQuery(
  z.object({ pins: z.array(successorSchema).max(pageLimitMax) }),
  (db, args): (Predecessor | null)[] => {
    const byCid = statement(db, 'SELECT cid, peers, bytes FROM pins WHERE cid = ?');
    // Only the newest few are read, since thousands of one name may wait for their allocations.
    const byName = statement(
      db,
      `SELECT cid, peers, bytes FROM (SELECT * FROM pins INDEXED BY pins_by_name
         WHERE name = ? AND ${isVersionSql} ORDER BY created_index DESC LIMIT 8)
       WHERE copies > 0 ORDER BY created_index DESC LIMIT 1`,
    );
    return args.pins.map(({ name, replaces }) => {
      const row = (replaces === undefined ? undefined : byCid.get(replaces)) ?? byName.get(name);
      if (row === undefined) return null;
      const bytes = row.bytes === null ? null : Number(row.bytes);
      return { cid: String(row.cid), peers: JSON.parse(String(row.peers)), bytes };
    });
  },
);
