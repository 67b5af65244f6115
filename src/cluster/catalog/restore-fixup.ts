/**
 * Makes an older state safe to continue from, after a restore or in a forced epoch. The entries
 * that followed it are lost, and they may have re-added removed pins or extended expiries. Nodes
 * that return with those blocks would delete them everywhere if they trusted the old state. So the
 * fix-up drops all tombstones and postpones expiries until operators have had time to review them.
 * It also forgets what an ipfs-cluster has listed, so that a new and empty one gets every pin.
 * It runs before the first new entry; other replicas get a snapshot.
 */
import type { StatementSync } from 'node:sqlite';
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { decode as decodeCbor, encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import { above } from '#base/wire/reserved-keys.ts';
import { clusterScope } from './fleet/apply-operations.ts';
import { clusterPinRows } from './fleet/cluster-pins.ts';
import { dropIndexRow } from './index/apply-index.ts';
import { suspendables } from './pins/suspension.ts';
import type { IndexRow, PinRow, TombstoneRow } from './storage/schema.ts';
import type { Tables } from './storage/tables.ts';

/** A new value for an existing row of the shared index. The row keeps its version and its time. */
export interface RowRewrite {
  readonly index: string;
  readonly key: string;
  readonly value: Readonly<Record<string, unknown>>;
}

export interface RestoreFixup {
  /** Wall time before which no pin expires. */
  readonly endsAtMsMin: Ms;
  /** Whether to clear the cluster-wide pause too. */
  readonly endsPause: boolean;
  /** Whether to suspend all that opens content to others (suspension.ts). */
  readonly suspends?: boolean;
  /** The rows that held only for the old cluster, such as secrets that were encrypted for it. */
  readonly rewrites?: readonly RowRewrite[];
}

const pageRows = 1000;

/** Yields matching rows page by page. The caller must change each so that it no longer matches. */
function* leaving<R>(statement: StatementSync, ...args: (number | string)[]): Generator<R> {
  for (;;) {
    const rows = statement.all(...args) as R[];
    if (rows.length === 0) return;
    yield* rows;
  }
}

function suspendAll({ index }: Tables): void {
  const ofRange = index.select('WHERE type = ? AND key > ? AND key < ?');
  for (const { range, suspend } of suspendables)
    for (const row of ofRange.all(range.index, range.prefix, above(range.prefix))) {
      const old = row as unknown as IndexRow;
      const value = suspend(decodeCbor(old.value) as object);
      if (value !== null) index.put({ ...old, value: encodeCbor(value) }, old);
    }
}

/** Returns the number of pins whose expiry was postponed. */
export function fixUpAfterRestore(
  tables: Tables,
  { endsAtMsMin, endsPause, suspends = false, rewrites = [] }: RestoreFixup,
): number {
  const { tombstones, pins, pauses, counters } = tables;
  const page = `cid LIMIT ${pageRows}`;
  const removed = tombstones.select(`ORDER BY ${page}`);
  for (const row of leaving<TombstoneRow>(removed)) tombstones.remove(row);
  counters.add('tombstones', -counters.get('tombstones'));
  const { index: type, prefix } = clusterPinRows.range;
  const listed = tables.index.select(
    `WHERE type = ? AND key > ? AND key < ? ORDER BY key LIMIT ${pageRows}`,
  );
  // A CID is in ASCII, and sorts before the tilde.
  for (const row of leaving<IndexRow>(listed, type, prefix, `${prefix}~`))
    dropIndexRow({ tables }, row);
  const ending = pins.select(`WHERE expires_at_ms < ? ORDER BY expires_at_ms, ${page}`);
  let prolonged = 0;
  for (const row of leaving<PinRow>(ending, endsAtMsMin)) {
    pins.put({ ...row, expires_at_ms: endsAtMsMin }, row);
    prolonged++;
  }
  const pause = pauses.get(clusterScope);
  if (endsPause && pause !== null) pauses.remove(pause);
  for (const { index, key, value } of rewrites) {
    const old = present(tables.index.get(index, key), 'the row to rewrite');
    tables.index.put({ ...old, value: encodeCbor(value) }, old);
  }
  if (suspends) suspendAll(tables);
  return prolonged;
}
