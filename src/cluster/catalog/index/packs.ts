/** What the catalog knows of the packs in which search stores its results (search/packs/). */
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { type PackedKind, packedKinds, prefixOf } from '#base/wire/reserved-keys.ts';

const prefix = prefixOf('pack');

/** `isPackPin` in SQL. A query must spell it so to use the index below. */
export const isPackPinSql = `name >= '${prefix}' AND name < '${prefix.slice(0, -1)}0'`;

/** The index is outside the schema version, so it needs no migration. */
export const packPinIndex = `CREATE INDEX IF NOT EXISTS pins_of_packs ON pins (name, cid)
  WHERE ${isPackPinSql}`;

/** How many rows of each kind a pack holds, by the value of its own row. */
export function rowsInPack(value: Uint8Array): [PackedKind, number][] {
  const summary = decodeCbor(value) as Partial<Record<PackedKind, { count?: unknown } | null>>;
  return packedKinds.map((kind) => {
    const count = summary[kind]?.count;
    return [kind, Number.isSafeInteger(count) ? Number(count) : 0];
  });
}
