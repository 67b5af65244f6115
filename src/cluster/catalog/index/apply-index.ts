/**
 * Rows of the shared index: put and remove with compare-and-set on the row's version, which is the
 * index of the entry that last changed it. `replication_state` is derived and can't be written.
 */

import type { CommandOf, CommandResult } from '#base/wire/cluster/command.ts';
import type { IndexWrite } from '#base/wire/cluster/index-write.ts';
import { decode as decodeCbor, encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import { isReserved, kindOf, prefixOf } from '#base/wire/reserved-keys.ts';
import { type ApplyContext, done, expected, refused, versionConflict } from '../apply-context.ts';
import type { IndexRow } from '../storage/schema.ts';
import { rowsInPack } from './packs.ts';

const derived = (context: ApplyContext): CommandResult =>
  refused(context, 'bad-request', 'replication_state is derived from the pins; it is not written');

/** A put whose value is already encoded as CBOR. */
type Put = IndexWrite & { readonly value: Uint8Array };
type Remove = Omit<IndexWrite, 'value'>;

export function applyIndexPut(
  context: ApplyContext,
  command: CommandOf<'index.put'>,
): CommandResult {
  return put(context, { ...command, value: encodeCbor(command.value) });
}

/** The same commands, read straight from their entry. */
export function applyIndexWrite(context: ApplyContext, write: IndexWrite): CommandResult {
  const { value } = write;
  return value === null ? applyIndexRemove(context, write) : put(context, { ...write, value });
}

function put(context: ApplyContext, { index: type, key, value, expectedVersion }: Put) {
  const { tables, index } = context;
  if (type === 'replication_state') return derived(context);
  const row = { type, key, version: index, at_ms: context.atMs, value };
  // Most keys are new, so inserting first saves a lookup.
  const absent = expected(expectedVersion, 0) && tables.index.insert(row);
  if (!absent) {
    const old = tables.index.get(type, key);
    if (!expected(expectedVersion, old?.version ?? 0))
      return versionConflict(context, `${type} ${key}`, old?.version ?? 0);
    tables.index.put(row, old);
    if (old !== null) tables.changes.note(old);
    // Only the row of a pack counts by its value.
    if (old !== null && kindOf(type, key) === 'pack') {
      count(context, old, -1);
      count(context, row, 1);
    }
  } else count(context, row, 1);
  tables.changes.note(row);
  return done(context, index);
}

export function applyIndexRemove(context: ApplyContext, command: Remove): CommandResult {
  const { index: type, key, expectedVersion } = command;
  const { tables } = context;
  if (type === 'replication_state') return derived(context);
  const old = tables.index.get(type, key);
  if (!expected(expectedVersion, old?.version ?? 0))
    return versionConflict(context, `${type} ${key}`, old?.version ?? 0);
  if (old === null) return refused(context, 'not-found', `no ${type} ${key}`);
  dropIndexRow(context, old);
  return done(context, null);
}

export function dropIndexRow(context: Pick<ApplyContext, 'tables'>, row: IndexRow): void {
  context.tables.index.remove(row);
  context.tables.changes.note(row);
  count(context, row, -1);
}

function count({ tables }: Pick<ApplyContext, 'tables'>, row: IndexRow, delta: 1 | -1): void {
  const { counters } = tables;
  counters.add(`index.${row.type}`, delta);
  if (!isReserved(row.key)) return;
  counters.add(`reserved.${row.type}`, delta);
  const kind = kindOf(row.type, row.key);
  if (kind !== null) counters.add(`indexing.${kind}`, delta);
  if (kind !== 'pack') return;
  for (const [packed, rows] of rowsInPack(row.value))
    counters.add(`indexing.${packed}`, delta * rows);
}

/**
 * Removes the metadata that `add` wrote for a pin that is being removed. Only that metadata has
 * `addedAtMs` (replication/plan/metadata.ts); rows that users wrote are theirs to remove.
 */
export function dropAddedMetadata(context: ApplyContext, cid: string): void {
  const row = context.tables.index.get('content_metadata', cid);
  if (row !== null && Object.hasOwn(decodeCbor(row.value) as object, 'addedAtMs'))
    dropIndexRow(context, row);
}

/** Has search remove its rows of a pin that leaves no tombstone, if it has any. */
export function queueIndexedPin(context: ApplyContext, cid: string): void {
  const index = 'content_metadata';
  if (context.tables.index.get(index, prefixOf('pin') + cid) === null) return;
  const key = prefixOf('queue') + cid;
  put(context, { index, key, value: encodeCbor({}), expectedVersion: null });
}
