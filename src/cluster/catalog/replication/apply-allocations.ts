/**
 * Applies the commands that change allocations. Copies are deleted because of such an entry, so the
 * rules that protect the last copy are enforced here as well as in the planner:
 * - An allocation changes by compare-and-set on its own version. Peers leave it only if the entry
 *   names enough verified copies that remain.
 * - The copies that an allocation relied on are recorded until the next one. A node outside the
 *   allocation may drop its copy only while that record names enough others: a node that has just
 *   added content holds the only copy and is not allocated yet.
 * - An edit passes its name's allocation on as it is by then, and may rely only on holders that
 *   stay in it. Those that leave keep their last state until the leader releases it.
 */
import type { LogIndex, PeerId } from '#base/brand.ts';
import type { CommandOf, CommandResult } from '#base/wire/cluster/command.ts';
import { type ApplyContext, done, refused, versionConflict } from '../apply-context.ts';
import { valueAt } from '../names/apply-edits.ts';
import { type NameValue, nameRows } from '../names/names.ts';
import { writePin } from '../pins/apply-pins.ts';
import { parseLabels, withPositions } from '../pins/pin-labels.ts';
import type { PinRow } from '../storage/schema.ts';
import { allocatedPeersOf } from '../storage/tables.ts';
import { type Head, positionsAmong } from './positions.ts';

type AllocationSet = CommandOf<'allocation.set'>;

const headOf = ({ labels }: PinRow): Head | undefined => parseLabels(labels).positions?.head;

const holdersVersionOf = (row: PinRow): LogIndex => headOf(row)?.version ?? row.allocation_version;

/** The pin of the command, or the current state of its name if edits have passed that pin. */
function targetOf(context: ApplyContext, { cid, name }: AllocationSet): PinRow | null {
  const { pins } = context.tables;
  const given = pins.get(cid);
  if (name === undefined || (given !== null && headOf(given) !== undefined)) return given;
  const current = valueAt<NameValue>(context, nameRows.at(name))?.versions[0];
  return current === undefined ? null : pins.get(current.cid);
}

function labelsAfter({ labels }: PinRow, command: AllocationSet, version: LogIndex): string {
  const { positions } = parseLabels(labels);
  if (positions === undefined) return labels;
  const { stored, head } = positionsAmong(positions, command.peers);
  if (head === undefined) return withPositions(labels, { stored });
  const { close, failingSinceMs } = head;
  const { leaving } = command;
  const changed = { version, close, failingSinceMs, ...(leaving && { leaving }) };
  return withPositions(labels, { stored, head: changed });
}

export function applyAllocation(context: ApplyContext, command: AllocationSet): CommandResult {
  const { tables, index } = context;
  const old = targetOf(context, command);
  if (old === null) return versionConflict(context, `pin ${command.cid}`, 0);
  const version = command.name === undefined ? old.allocation_version : holdersVersionOf(old);
  if (version !== command.expectedVersion)
    return versionConflict(context, `the allocation of ${command.cid}`, version);
  // A proof of one state says nothing of a later one.
  if (old.cid !== command.cid && command.reliesOn.length > 0)
    return refused(context, 'conflict', `an edit has passed ${command.cid}`);
  const peers = [...new Set(command.peers)].sort();
  const problem = allocationProblem(context, old, peers, command.reliesOn);
  if (problem !== null) return refused(context, 'bad-request', problem);
  const before = allocatedPeersOf(old);
  for (const peer of before) if (!peers.includes(peer)) tables.deallocate(peer, old.cid);
  for (const peer of peers) if (!before.includes(peer)) tables.allocate(peer, old.cid);
  const row: PinRow = {
    ...old,
    labels: labelsAfter(old, command, index),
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

export function applyAllocationAdvance(
  context: ApplyContext,
  command: CommandOf<'allocation.advance'>,
): CommandResult {
  const { tables, index, atMs } = context;
  const { stored, close, failing, outside, withHoles = [] } = command;
  const from = tables.pins.get(command.from);
  const next = tables.pins.get(command.cid);
  if (from === null || next?.allocation_version !== 0)
    return refused(context, 'conflict', `${command.cid} can't succeed ${command.from}`);
  const { positions: earlier } = parseLabels(from.labels);
  const { leaving, failingSinceMs = {}, version = from.allocation_version } = earlier?.head ?? {};
  const stays = (peer: PeerId): boolean =>
    !leaving?.peers.includes(peer) && !outside.includes(peer);
  const peers = allocatedPeersOf(from).filter(stays);
  const stranger = stored.find((peer) => !peers.includes(peer));
  if (stranger !== undefined)
    return refused(context, 'conflict', `relies on ${stranger}, which is no staying holder`);
  const head: Head = {
    version: peers.length === from.copies ? version : index,
    close,
    failingSinceMs: Object.fromEntries(failing.map((peer) => [peer, failingSinceMs[peer] ?? atMs])),
  };
  for (const peer of peers) tables.allocate(peer, next.cid);
  const whole = stored.filter((peer) => !withHoles.includes(peer));
  const row: PinRow = {
    ...next,
    labels: withPositions(next.labels, positionsAmong({ stored: whole, head }, peers)),
    peers: JSON.stringify(peers),
    copies: peers.length,
    allocation_version: index,
    allocation_term: from.allocation_term,
    allocation_reason:
      withHoles.length > 0 ? 'below-min' : (leaving?.reason ?? from.allocation_reason),
  };
  writePin(context, row, next);
  if (earlier?.head !== undefined) {
    const labels = withPositions(from.labels, { stored: earlier.stored });
    tables.pins.put({ ...from, labels }, from);
  }
  return done(context, index);
}
