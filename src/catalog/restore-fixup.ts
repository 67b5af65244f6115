/**
 * An older state that a cluster goes on from, after a restore or in a new epoch: the entries that
 * followed it are lost. What it knows as removed may have been added again by one of them, and what
 * ends by it may have been prolonged, while machines come back with the blocks: on its word they
 * would delete them everywhere. So its removals are forgotten, and no pin ends until people had the
 * time to look. It is done before the first entry that follows; other replicas get a snapshot.
 */
import type { StatementSync } from 'node:sqlite';
import type { Ms } from '../base/brand.ts';
import { clusterScope } from './apply-operations.ts';
import type { PinRow, TombstoneRow } from './schema.ts';
import type { Tables } from './tables.ts';

export interface RestoreFixup {
  /** Wall time before which no pin ends. */
  readonly endsAtMsMin: Ms;
  /** Whether a pause is over by it, too. */
  readonly endsPause: boolean;
}

const pageRows = 1000;

/** Every row that it finds, page by page: the caller changes each so that it is found no more. */
function* leaving<R>(statement: StatementSync, ...args: number[]): Generator<R> {
  for (;;) {
    const rows = statement.all(...args) as R[];
    if (rows.length === 0) return;
    yield* rows;
  }
}

/** Answers how many pins end later by it. */
export function fixUpAfterRestore(
  tables: Tables,
  { endsAtMsMin, endsPause }: RestoreFixup,
): number {
  const { tombstones, pins, pauses, counters } = tables;
  const page = `cid LIMIT ${pageRows}`;
  const removed = tombstones.select(`ORDER BY ${page}`);
  for (const row of leaving<TombstoneRow>(removed)) tombstones.remove(row);
  counters.add('tombstones', -counters.get('tombstones'));
  const ending = pins.select(`WHERE expires_at_ms < ? ORDER BY expires_at_ms, ${page}`);
  let prolonged = 0;
  for (const row of leaving<PinRow>(ending, endsAtMsMin)) {
    pins.put({ ...row, expires_at_ms: endsAtMsMin }, row);
    prolonged++;
  }
  const pause = pauses.get(clusterScope);
  if (endsPause && pause !== null) pauses.remove(pause);
  return prolonged;
}
