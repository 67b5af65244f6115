/**
 * Applies commands for pins and their allocations. Copies are deleted only because of an entry
 * applied here, so the rules that protect the last copy are enforced here as well as in the
 * planner:
 * - An allocation changes by compare-and-set on its own version. Peers leave it only if the entry
 *   names enough verified copies that remain.
 * - The copies that an allocation relied on are recorded until the next one. A node outside the
 *   allocation may drop its copy only while that record names enough others: a node that has just
 *   added content holds the only copy and is not allocated yet.
 * - A removed pin leaves a tombstone, because absence alone does not prove that a node may delete.
 *   The state of a name needs none: its holders have it on a lease (replication/holder/leases.ts).
 */
import type { CommandOf, CommandResult } from '../wire/command.ts';
import { isPackPin } from '../wire/reserved-keys.ts';
import { type ApplyContext, done, expected, refused, versionConflict } from './apply-context.ts';
import { dropAddedMetadata, queueIndexedPin } from './apply-index.ts';
import { isOver } from './apply-operations.ts';
import { labelsText, parseLabels, replacesLabel } from './pin-labels.ts';
import { type PinPolicy, type PinPut, withKept } from './pin-request.ts';
import type { PinRow, TombstoneRow } from './schema.ts';
import { allocatedPeersOf } from './tables.ts';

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

export function applyAllocation(
  context: ApplyContext,
  command: CommandOf<'allocation.set'>,
): CommandResult {
  const { tables, index } = context;
  const old = tables.pins.get(command.cid);
  if (old === null) return versionConflict(context, `pin ${command.cid}`, 0);
  if (old.allocation_version !== command.expectedVersion)
    return versionConflict(context, `the allocation of ${command.cid}`, old.allocation_version);
  const peers = [...new Set(command.peers)].sort();
  const problem = allocationProblem(context, old, peers, command.reliesOn);
  if (problem !== null) return refused(context, 'bad-request', problem);
  const before = allocatedPeersOf(old);
  for (const peer of before) if (!peers.includes(peer)) tables.deallocate(peer, old.cid);
  for (const peer of peers) if (!before.includes(peer)) tables.allocate(peer, old.cid);
  const row: PinRow = {
    ...old,
    peers: JSON.stringify(peers),
    copies: peers.length,
    allocation_version: index,
    relies_on: JSON.stringify([...new Set(command.reliesOn)].sort()),
    allocation_term: command.term,
    allocation_reason: command.reason,
  };
  writePin(context, row, old);
  return done(context, index);
}

/** Why this allocation is invalid, or null. `peers` has no duplicates. */
function allocationProblem(
  context: ApplyContext,
  old: PinRow,
  peers: readonly string[],
  reliesOn: readonly string[],
): string | null {
  const before = allocatedPeersOf(old);
  for (const peer of peers) {
    if (before.includes(peer)) continue;
    const role = context.tables.roles.of(peer);
    if (role === 'leecher' || role === 'witness') return `a ${role} holds no copies (${peer})`;
  }
  const relied = new Set(reliesOn);
  for (const peer of relied) {
    if (!before.includes(peer)) return `relies on ${peer}, which holds no copy by this allocation`;
    if (!peers.includes(peer)) return `relies on ${peer}, which it removes`;
  }
  const removed = before.filter((peer) => !peers.includes(peer));
  const needed = Math.max(1, old.copies_min);
  if (removed.length === 0 || relied.size >= needed) return null;
  return `removes ${removed.length} copies but relies on ${relied.size}; it needs ${needed}`;
}

function writePin(context: ApplyContext, row: PinRow, old: PinRow | null): void {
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
