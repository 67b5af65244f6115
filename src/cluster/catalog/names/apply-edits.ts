/**
 * Applies the commands that make an edit take effect once or never. An entry that moves a name
 * claims its edits first, and is refused as a whole if
 * - its holders may have dropped the new state, because the fence has passed their leases;
 * - an edit is made already, or its forwarder has given it up, or its ticket has expired;
 * - an edit came with a token that has been revoked since.
 */

import { type CommandOf, type CommandResult, encodeResult } from '#base/wire/cluster/command.ts';
import { decode as decodeCbor, encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import type { Ticket } from '#base/wire/files/edit-command.ts';
import type { RowKind } from '#base/wire/row.ts';
import { type ApplyContext, done, refused } from '../apply-context.ts';
import { applyIndexRemove, applyIndexWrite } from '../index/apply-index.ts';
import {
  type Fence,
  fenceRow,
  isOpen,
  isTokenRevoked,
  noFence,
  type TicketRecord,
  ticketRowId,
  ticketRows,
  unusedTicket,
} from './edit-rows.ts';

const sweptMax = 1000;

export function valueAt<Value>(
  { tables }: ApplyContext,
  at: { index: string; key: string },
): Value | null {
  const row = tables.index.get(at.index, at.key);
  return row && (decodeCbor(row.value) as Value);
}

function write<Value>(context: ApplyContext, kind: RowKind<Value>, id: string, value: Value): void {
  applyIndexWrite(context, { ...kind.at(id), value: encodeCbor(value), expectedVersion: null });
}

const fenceOf = (context: ApplyContext): Fence => valueAt(context, fenceRow.at()) ?? noFence;

const recordOf = (context: ApplyContext, ticket: Ticket): TicketRecord | null =>
  valueAt(context, ticketRows.at(ticketRowId(ticket)));

function whyRefused(context: ApplyContext, claim: CommandOf<'edit.claim'>): string | null {
  const fence = fenceOf(context);
  if (claim.leaseIndex < fence.leases) return 'the leases of the new state have ended';
  for (const ticket of claim.tickets) {
    if (ticket.since < fence.tickets) return 'a ticket has expired';
    const record = recordOf(context, ticket) ?? unusedTicket;
    if (!ticket.places.every((place) => isOpen(record, place))) return 'an edit is settled already';
  }
  const keys = new Set(claim.keys.map(({ key }) => key));
  const isUsed = (key: string): boolean => context.idempotency.find(key) !== null;
  if (keys.size < claim.keys.length || [...keys].some(isUsed)) return 'a key is used already';
  const isRevoked = claim.tokens.some((id) => isTokenRevoked(id, (at) => valueAt(context, at)));
  return isRevoked ? 'a token is revoked' : null;
}

export function applyEditClaim(
  context: ApplyContext,
  claim: CommandOf<'edit.claim'>,
): CommandResult {
  const why = whyRefused(context, claim);
  if (why !== null) return refused(context, 'conflict', why);
  const { index } = context;
  const made = { cid: claim.cid, version: claim.version ?? index, moved: claim.version === null };
  for (const ticket of claim.tickets) {
    const record = recordOf(context, ticket) ?? unusedTicket;
    const all = [...record.made, { ...made, places: ticket.places }];
    write(context, ticketRows, ticketRowId(ticket), { ...record, made: all });
  }
  const result = encodeResult(done(context, made.version, made));
  for (const { key, requestHash } of claim.keys)
    context.idempotency.keep({ key, request_hash: requestHash, at_index: index, result });
  return done(context, null);
}

/** The result's value is the ticket's record. */
export function applyEditSettle(
  context: ApplyContext,
  ticket: CommandOf<'edit.settle'>,
): CommandResult {
  const found = recordOf(context, ticket);
  if (found === null && ticket.since < fenceOf(context).tickets)
    return refused(context, 'outcome-unknown', 'the ticket has expired');
  const record = { ...(found ?? unusedTicket), isSettled: true };
  write(context, ticketRows, ticketRowId(ticket), record);
  return done(context, null, record);
}

export function applyEditFence(
  context: ApplyContext,
  wanted: CommandOf<'edit.fence'>,
): CommandResult {
  const old = fenceOf(context);
  const raised = (bound: keyof Fence): number =>
    Math.max(old[bound], Math.min(wanted[bound], context.index));
  const fence = { leases: raised('leases'), tickets: raised('tickets') };
  write(context, fenceRow, '', fence);
  const { index, prefix } = ticketRows.range;
  const end = ticketRows.at(ticketRowId({ id: '', since: fence.tickets })).key;
  const expired = context.tables.index
    .select(`WHERE type = ? AND key > ? AND key < ? ORDER BY key LIMIT ${sweptMax}`)
    .all(index, prefix, end);
  for (const { key } of expired)
    applyIndexRemove(context, { index, key: String(key), expectedVersion: null });
  return done(context, null);
}
