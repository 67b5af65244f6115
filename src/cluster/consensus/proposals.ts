/**
 * Takes proposals to the leader, and handles them there. A proposal is either appended to the log,
 * or refused with a reason and without any effect. The reply is sent after the leader has applied
 * the entry, and carries the result.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Propose } from '#base/wire/cluster/consensus-message.ts';
import { entryBytesMax } from '#base/wire/cluster/entry.ts';
import type { Event, Refusal } from './api.ts';
import { queueChange } from './conf-change.ts';
import {
  answer,
  type Pending,
  type ProposalKind,
  proposalBytesMax,
  proposalsMax,
  settleOrigin,
  settleRefused,
} from './forward.ts';
import { unappliedMax } from './leader-fitness.ts';
import type { LeaderState, Origin } from './leader-state.ts';
import { appendAsLeader } from './replicate.ts';
import { header, type RaftState, send } from './state.ts';
import { askTransfer } from './transfer.ts';

/** Entries and bytes that may wait for their commit. */
const uncommittedMax = 16_384;
const uncommittedBytesMax = 64 * 1024 * 1024;

interface Proposed {
  readonly kind: ProposalKind;
  readonly data: Uint8Array;
}

/** 'later': a leadership transfer is in progress, and the next leader takes the proposal. */
type Taken = null | 'later' | { code: Refusal; detail: string };

export function takeProposal(core: RaftState, origin: Origin, proposed: Proposed): Taken {
  const { lead } = core;
  if (!lead) return { code: 'not-leader', detail: 'this node does not lead' };
  if (proposed.kind === 'transfer') return askTransfer(core, lead, origin, proposed.data);
  if (lead.transfer?.closed || lead.leaseDropped) return 'later';
  if (proposed.kind === 'reconfigure') return queueChange(core, lead, origin, proposed.data);
  const refused = refuse(core, lead, proposed.data);
  if (refused) return refused;
  lead.waiting.set(appendAsLeader(core, lead, 'command', proposed.data), [origin]);
  return null;
}

function refuse(core: RaftState, lead: LeaderState, data: Uint8Array): Taken {
  if (data.length > entryBytesMax)
    return { code: 'bad-request', detail: `entry of ${data.length} bytes; max ${entryBytesMax}` };
  const uncommitted = core.log.lastIndex - core.commit;
  if (uncommitted >= uncommittedMax || lead.uncommittedBytes >= uncommittedBytesMax)
    return { code: 'overloaded', detail: `${uncommitted} entries wait for a majority` };
  if (core.log.lastIndex - core.applied >= unappliedMax)
    return { code: 'overloaded', detail: 'the catalog is behind the log' };
  return core.options.objection?.(data, core.now) ?? null;
}

export function onPropose(core: RaftState, from: PeerId, message: Propose): void {
  const { lead } = core;
  if (!lead) {
    const answers = message.items.map(({ id }) => ({
      id,
      status: 'refused' as const,
      index: 0,
      term: 0,
      result: new Uint8Array(),
      code: 'not-leader',
      detail: 'this node does not lead',
    }));
    send(core, from, { type: 'propose-reply', ...header(core), answers });
    return;
  }
  let known = lead.remote.get(from);
  if (!known) {
    known = new Set();
    lead.remote.set(from, known);
  }
  for (const item of message.items) {
    if (known.has(item.id)) continue;
    const origin = { from, id: item.id };
    const taken = takeProposal(core, origin, item);
    if (taken === null) known.add(item.id);
    else if (taken === 'later')
      settleOrigin(core, origin, { type: 'refused', code: 'not-leader', detail: 'handing over' });
    else settleOrigin(core, origin, { type: 'refused', ...taken });
  }
}

/** The catalog has applied up to `index`: answers the proposals that wait for these entries. */
export function onApplied(core: RaftState, event: Extract<Event, { type: 'applied' }>): void {
  if (event.index <= core.applied) return;
  core.applied = event.index;
  core.applySinceMs = core.applying > core.applied ? core.now.monoMs : null;
  const { lead } = core;
  if (!lead || lead.waiting.size === 0) return;
  for (const { index, result } of event.results) {
    const origins = lead.waiting.get(index);
    if (!origins) continue;
    lead.waiting.delete(index);
    for (const origin of origins)
      settleOrigin(core, origin, { type: 'applied', index, term: core.hard.term, result });
  }
}

export interface Proposal {
  readonly ref: number;
  readonly kind: ProposalKind;
  readonly data: Uint8Array;
  readonly deadlineMs: Ms;
}

export function propose(core: RaftState, proposal: Proposal): void {
  const { pendingProposals } = core;
  if (pendingProposals.pending.size >= proposalsMax || pendingProposals.bytes >= proposalBytesMax) {
    const detail = `${pendingProposals.pending.size} proposals are pending on this node`;
    answer(core, proposal.ref, { type: 'refused', code: 'overloaded', detail });
    return;
  }
  const id = pendingProposals.nextId;
  pendingProposals.nextId += 1;
  pendingProposals.bytes += proposal.data.length;
  pendingProposals.nextDeadlineMs = Math.min(pendingProposals.nextDeadlineMs, proposal.deadlineMs);
  const pending = { ...proposal, id, attempts: 0, sentMs: 0, givenTo: null, givenTerm: 0 };
  pendingProposals.pending.set(id, pending);
  dispatch(core, pending);
}

function dispatch(core: RaftState, pending: Pending): void {
  const { leader } = core;
  if (!leader) return;
  // Resending a transfer request would transfer leadership twice.
  if (pending.kind === 'transfer' && pending.attempts > 0) return;
  if (leader === core.id && pending.givenTo === leader && pending.givenTerm === core.hard.term)
    return;
  if (leader !== core.id) {
    core.pendingProposals.unsent.push(pending.id);
    return;
  }
  const before = pending.attempts;
  pending.givenTo = leader;
  pending.givenTerm = core.hard.term;
  const refused = takeProposal(core, { from: null, id: pending.id }, pending);
  if (refused === 'later') pending.givenTo = null;
  else if (refused) settleRefused(core, pending, refused.code, refused.detail);
  else pending.attempts = before + 1;
}

/** Called when a leader becomes known, this node included, and when the link to it returns. */
export function onLeaderKnown(core: RaftState): void {
  core.pendingProposals.unsent = [];
  for (const pending of [...core.pendingProposals.pending.values()]) dispatch(core, pending);
  for (const read of core.pendingReads.pending.values())
    if (read.index === null && read.sentTo !== core.leader) read.sentTo = null;
  core.pendingReads.dirty = true;
}

export function resumeProposals(core: RaftState): void {
  while (core.pendingProposals.isResumed) {
    core.pendingProposals.isResumed = false;
    onLeaderKnown(core);
  }
}
