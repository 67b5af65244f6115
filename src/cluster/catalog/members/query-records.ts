/** Queries about ballots and totals. */
import { z } from 'zod';
import type { LogIndex } from '#base/brand.ts';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { defineQuery, statement } from '../query.ts';

export interface CatalogStats {
  readonly appliedIndex: LogIndex;
  readonly digest: string;
  /** Running totals by name: pins, pins_below_min, pins_below_max, pins_above_max, ... */
  readonly counts: Readonly<Record<string, number>>;
}

/** The pins that users have made, which those of search's packs are not. */
export const usersPinsIn = ({ counts }: Pick<CatalogStats, 'counts'>): number =>
  (counts.pins ?? 0) - (counts.pins_of_packs ?? 0);

/** The winner's ballot of one term, or null. */
export const ballotsGet = defineQuery(z.object({ term: z.int().min(0) }), (db, { term }) => {
  const row = statement(db, 'SELECT * FROM ballots WHERE term = ?').get(term);
  return row === undefined ? null : decodeCbor(row.ballot as Uint8Array);
});

/** The winners of the last terms, newest first, each with the time of its ballot's entry. */
export const ballotsWinners = defineQuery(z.object({ limit: z.int().min(1) }), (db, { limit }) =>
  statement(db, 'SELECT * FROM ballots ORDER BY term DESC LIMIT ?')
    .all(limit)
    .map((row) => {
      const { candidate } = decodeCbor(row.ballot as Uint8Array) as { candidate?: unknown };
      return { term: Number(row.term), peer: String(candidate), atMs: Number(row.at_ms) };
    }),
);

export const stats = defineQuery(z.object({}), (db): CatalogStats => {
  const meta = new Map(
    statement(db, 'SELECT key, value FROM meta ORDER BY key')
      .all()
      .map((row) => [row.key, String(row.value)]),
  );
  const counts = statement(db, 'SELECT name, value FROM counters ORDER BY name')
    .all()
    .map((row) => [String(row.name), Number(row.value)] as const);
  return {
    appliedIndex: Number(meta.get('applied') ?? 0),
    digest: meta.get('digest') ?? '',
    counts: Object.fromEntries(counts),
  };
});

/** Whether a request with this idempotency key was applied, and its result is still kept. */
export const idempotencyHas = defineQuery(
  z.object({ key: z.string() }),
  (db, { key }) => statement(db, 'SELECT 1 FROM idempotency WHERE key = ?').get(key) !== undefined,
);
