/**
 * Applies the commands that make and remove pins. A removed pin leaves a tombstone, because absence
 * alone does not prove that a node may delete. The state of a name needs none: its holders have it
 * on a lease (replication/holder/leases.ts).
 */
import type { CommandOf, CommandResult } from '#base/wire/cluster/command.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { type ApplyContext, done, expected, refused, versionConflict } from '../apply-context.ts';
import { isOver } from '../fleet/apply-operations.ts';
import { dropAddedMetadata, queueIndexedPin } from '../index/apply-index.ts';
import type { PinRow, TombstoneRow } from '../storage/schema.ts';
import { allocatedPeersOf } from '../storage/tables.ts';
import { labelsText, parseLabels, replacesLabel } from './pin-labels.ts';
import { type PinPolicy, type PinPut, withKept } from './pin-request.ts';

export function applyPinPut(context: ApplyContext, asked: PinPut): CommandResult {
  const { tables, index } = context;
  const { cid } = asked;
  const old = tables.pins.get(cid);
  // An expired pin counts as removed, so this request creates a new pin.
  const isThere = old !== null && !isOver(old.expires_at_ms, context.atMs);
  const command = isThere ? withKept(asked, policyOf(old)) : asked;
  if (command.min > command.max)
    return refused(context, 'bad-request', `min ${command.min} is above max ${command.max}`);
  if (!expected(command.expectedVersion, old?.version ?? 0))
    return versionConflict(context, `pin ${cid}`, old?.version ?? 0);
  const row: PinRow = {
    cid,
    name: command.name,
    bytes: command.bytes ?? old?.bytes ?? null,
    blocks: command.blocks ?? old?.blocks ?? null,
    copies_min: command.min,
    copies_max: command.max,
    labels: labelsText(command.labels, command.on ?? [], command.kind),
    expires_at_ms: command.expiresAtMs,
    version: index,
    created_index: old?.created_index ?? index,
    created_at_ms: old?.created_at_ms ?? context.atMs,
    peers: old?.peers ?? '[]',
    copies: old?.copies ?? 0,
    allocation_version: old?.allocation_version ?? 0,
    relies_on: old?.relies_on ?? '[]',
    allocation_term: old?.allocation_term ?? 0,
    allocation_reason: old?.allocation_reason ?? '',
  };
  writePin(context, row, old);
  const tombstone = tables.tombstones.get(cid);
  if (tombstone !== null) {
    tables.tombstones.remove(tombstone);
    tables.counters.add('tombstones', -1);
  }
  const { min, max } = command;
  return done(context, index, command.keeps === undefined ? null : { min, max });
}

function policyOf(row: PinRow): PinPolicy {
  const { labels, on = [], replaces } = parseLabels(row.labels);
  return {
    name: row.name,
    min: row.copies_min,
    max: row.copies_max,
    labels: replaces === undefined ? labels : { ...labels, [replacesLabel]: replaces },
    on,
    expiresAtMs: row.expires_at_ms,
  };
}

export function applyPinRemove(context: ApplyContext, command: CommandOf<'pin.rm'>): CommandResult {
  const { tables, index } = context;
  const old = tables.pins.get(command.cid);
  if (!expected(command.expectedVersion, old?.version ?? 0))
    return versionConflict(context, `pin ${command.cid}`, old?.version ?? 0);
  if (old === null) return refused(context, 'not-found', `no pin ${command.cid}`);
  count(context, old, -1);
  tables.pins.remove(old);
  for (const peer of allocatedPeersOf(old)) tables.deallocate(peer, old.cid);
  dropAddedMetadata(context, old.cid);
  // The mirror in an ipfs-cluster has no leases, and removes a pin only for its tombstone.
  if (parseLabels(old.labels).kind === 'state' && tables.federation.get(1) === null) {
    queueIndexedPin(context, old.cid);
    return done(context, null);
  }
  tables.tombstones.put(
    { cid: old.cid, removed_index: index, removed_at_ms: context.atMs },
    null, // pin.put removed any tombstone of this CID
  );
  tables.counters.add('tombstones', 1);
  dropOldTombstone(context);
  return done(context, null);
}

export function writePin(context: ApplyContext, row: PinRow, old: PinRow | null): void {
  if (old !== null) count(context, old, -1);
  count(context, row, 1);
  context.tables.pins.put(row, old);
}

function count(context: ApplyContext, row: PinRow, delta: 1 | -1): void {
  const { counters, placements } = context.tables;
  placements.add(row, delta);
  counters.add('pins', delta);
  if (isPackPin(row)) counters.add('pins_of_packs', delta);
  if (row.copies < row.copies_min) counters.add('pins_below_min', delta);
  if (row.copies < row.copies_max) counters.add('pins_below_max', delta);
  if (row.copies > row.copies_max) counters.add('pins_above_max', delta);
}

function dropOldTombstone(context: ApplyContext): void {
  const { tables, limits } = context;
  if (tables.counters.get('tombstones') <= limits.tombstonesMax) return;
  const oldest = tables.tombstones.select('ORDER BY removed_index, cid LIMIT 1').get();
  if (oldest === undefined) return;
  tables.tombstones.remove(oldest as TombstoneRow);
  tables.counters.add('tombstones', -1);
}
