/**
 * Leadership transfer. The leader works normally for up to a second while the target catches up and
 * collects advance votes (advance-vote.ts). It then stops accepting proposals, for up to 500 ms,
 * until the target's durable log equals its own. Finally it drops its lease and sends TimeoutNow,
 * which costs one round trip.
 *
 * After any failure before TimeoutNow, the leader stays in office. If the target does not win after
 * TimeoutNow, the leader steps down, because a dropped lease never returns in that term.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Refusal } from './api.ts';
import { reportTakeover } from './challenge.ts';
import { settleOrigin } from './forward.ts';
import { heartbeatTo } from './heartbeats.ts';
import type { LeaderState, Origin, Transfer } from './leader-state.ts';
import { votersOf } from './quorum.ts';
import { header, type RaftState, rankOfPeer, send } from './state.ts';
import { stepDown } from './state-changes.ts';
import { prepareMsMax, transferMsMax } from './timing.ts';

type Refused = { code: Refusal; detail: string };

const textOf = (data: Uint8Array): string => Buffer.from(data).toString('utf8');

/** A transfer travels as the UTF-8 id of its target; empty: the best candidate. */
export function encodeTransfer(to: PeerId | null): Uint8Array {
  return Buffer.from(to ?? '', 'utf8');
}

/** Why `peer` cannot become leader, or null. */
function unfit(core: RaftState, lead: LeaderState, peer: PeerId): string | null {
  if (peer === core.id) return 'it is already the leader';
  if (!core.log.configuration.voters.includes(peer)) return 'it is not a voter';
  const progress = lead.progress.get(peer);
  if (!progress || progress.cannotLead === 'unheard') return 'it has not answered this leader yet';
  if (progress.cannotLead !== null) return progress.cannotLead;
  if (core.now.monoMs - progress.lastAckMs > core.options.timing.leaseMs)
    return 'it is not responding';
  if (core.links.get(peer)?.open === false) return 'its link is closed';
  return null;
}

function hasJustFailed(core: RaftState, lead: LeaderState, peer: PeerId): boolean {
  return core.now.monoMs < (lead.failedHeirs.get(peer) ?? 0);
}

/**
 * The peers that can become leader, best first: by rank, then by log length. Targets of a recently
 * failed transfer come last.
 */
function heirs(core: RaftState, lead: LeaderState): PeerId[] {
  const failedOf = (peer: PeerId): number => Number(hasJustFailed(core, lead, peer));
  const rankOf = (peer: PeerId): number => rankOfPeer(core, peer);
  const matchOf = (peer: PeerId): number => lead.progress.get(peer)?.match ?? 0;
  return votersOf(core.log.configuration)
    .filter((peer) => !unfit(core, lead, peer))
    .sort(
      (a, b) =>
        failedOf(a) - failedOf(b) ||
        rankOf(b) - rankOf(a) ||
        matchOf(b) - matchOf(a) ||
        (a < b ? -1 : 1),
    );
}

/** The best target for an automatic transfer, which waits rather than retry a failed target. */
export function bestTarget(core: RaftState, lead: LeaderState): PeerId | null {
  const [best] = heirs(core, lead);
  return best === undefined || hasJustFailed(core, lead, best) ? null : best;
}

export function askTransfer(
  core: RaftState,
  lead: LeaderState,
  origin: Origin,
  data: Uint8Array,
): Refused | null {
  const asked = textOf(data);
  if (lead.transfer || lead.leaseDropped)
    return { code: 'conflict', detail: 'a leadership transfer is in progress' };
  if (!lead.committedOwn) return { code: 'conflict', detail: 'the leader has just been elected' };
  const to = asked === '' ? heirs(core, lead)[0] : asked;
  if (!to) return { code: 'conflict', detail: 'no other voter can become leader' };
  const why = unfit(core, lead, to);
  if (why) return { code: 'conflict', detail: `${to} can't take the lead: ${why}` };
  startTransfer(core, lead, to, 'asked', [origin]);
  return null;
}

export function startTransfer(
  core: RaftState,
  lead: LeaderState,
  to: PeerId,
  reason: Transfer['reason'],
  waiting: Origin[],
): void {
  const startedMs = core.now.monoMs;
  // A take-over target made the request itself and already has its advance votes.
  const prepared = reason === 'takeover';
  lead.transfer = {
    to,
    startedMs,
    untilMs: startedMs + prepareMsMax,
    reason,
    end: core.log.lastIndex,
    prepared,
    closed: false,
    sentMs: null,
    waiting,
  };
  if (!prepared) heartbeatTo(core, lead, to, true);
  driveTransfer(core, lead);
}

export function driveTransfer(core: RaftState, lead: LeaderState): void {
  const { transfer } = lead;
  if (!transfer) return;
  const nowMs = core.now.monoMs;
  if (transfer.sentMs !== null) {
    if (nowMs < transfer.sentMs + core.options.timing.electionMsMin) return;
    core.election.pausedUntilMs = nowMs + core.options.timing.electionMsMax;
    stepDown(core, 'transfer-failed');
    return;
  }
  const over = whyOver(core, lead, transfer);
  if (over !== null) {
    cancel(core, lead, transfer, over);
    return;
  }
  const { configuration, index } = core.log.configured;
  const settled = configuration.outgoing === null && index <= core.commit;
  const match = lead.progress.get(transfer.to)?.match ?? 0;
  const ready = transfer.prepared;
  if (ready && settled && match >= transfer.end) close(core, lead, transfer);
  if (ready && transfer.closed && match === core.log.lastIndex) {
    // The order matters: the lease must be gone before TimeoutNow is sent.
    lead.leaseDropped = true;
    transfer.sentMs = nowMs;
    if (transfer.reason === 'resign')
      core.election.pausedUntilMs = nowMs + resignationPauseMs(core);
    send(core, transfer.to, { type: 'timeout-now', ...header(core) });
    return;
  }
  if (nowMs < transfer.untilMs) return;
  cancel(core, lead, transfer, 'not-caught-up');
}

/** Stops accepting proposals, and sends the last entries without a batching delay. */
function close(core: RaftState, lead: LeaderState, transfer: Transfer): void {
  if (transfer.closed) return;
  lead.dirty = true;
  transfer.closed = true;
  transfer.untilMs = core.now.monoMs + transferMsMax;
}

/** The target has collected its advance votes. */
export function onPrepared(core: RaftState, lead: LeaderState, transfer: Transfer): void {
  transfer.prepared = true;
  driveTransfer(core, lead);
}

/** Why the reason for the transfer no longer holds, or null. Checked until TimeoutNow is sent. */
function whyOver(core: RaftState, lead: LeaderState, { reason, to }: Transfer): string | null {
  const { draining, paused } = core.local;
  if (reason === 'drain') return draining ? null : 'undrained';
  if (reason !== 'takeover') return null;
  if (paused) return 'paused';
  return isSteady(core, lead, to) ? null : 'not-steady';
}

function isSteady(core: RaftState, lead: LeaderState, peer: PeerId): boolean {
  const since = lead.progress.get(peer)?.steadySinceMs ?? null;
  return since !== null && core.now.monoMs - since >= core.options.timing.holdMs;
}

/** Aborts the transfer. The leader keeps its lease and resumes the waiting proposals. */
function cancel(core: RaftState, lead: LeaderState, transfer: Transfer, result: string): void {
  lead.transfer = null;
  const { to, prepared, closed } = transfer;
  if (result !== 'undrained')
    lead.failedHeirs.set(to, core.now.monoMs + core.options.timing.holdMs);
  const detail =
    prepared || closed
      ? `${to} did not catch up within ${closed ? transferMsMax : prepareMsMax} ms`
      : `${to} reached no majority of the voters within ${prepareMsMax} ms`;
  for (const origin of transfer.waiting)
    settleOrigin(core, origin, { type: 'refused', code: 'conflict', detail });
  if (transfer.reason === 'takeover') reportTakeover(core, transfer.to, result);
  core.pendingProposals.isResumed = true;
}

/** When the transfer's next timeout is due. */
export function transferWakeMs(core: RaftState, lead: LeaderState): Ms {
  const { transfer } = lead;
  if (!transfer) return Number.POSITIVE_INFINITY;
  const { sentMs, untilMs } = transfer;
  return sentMs === null ? untilMs : sentMs + core.options.timing.electionMsMin;
}

/** Resigns because fsync or apply has stalled, provided that another voter is not stalled. */
export function resignStalled(core: RaftState, lead: LeaderState): void {
  if (lead.transfer || lead.leaseDropped) return;
  const better = heirs(core, lead).filter((peer) => lead.progress.get(peer)?.stalled === false);
  if (better.length === 0) return;
  core.election.pausedUntilMs = core.now.monoMs + 4 * core.options.timing.electionMsMax;
  const to = better.find((peer) => lead.progress.get(peer)?.match === core.log.lastIndex);
  core.out.facts.push({
    type: 'resigned',
    term: core.hard.term,
    to: to ?? null,
    reason: 'stalled',
  });
  lead.leaseDropped = true;
  if (to) send(core, to, { type: 'timeout-now', ...header(core) });
  stepDown(core, 'stalled');
}

/** How long a node that resigned does not lead, unless its transfer fails. */
export function resignationPauseMs(core: RaftState): Ms {
  const { holdMs, electionMsMax } = core.options.timing;
  return Math.max(holdMs, 4 * electionMsMax);
}
