/**
 * Take-over by rank. A node of strictly higher rank that has been able to lead for the hold time
 * asks the leader for consent. It then proves with a pre-vote that it reaches a majority in both
 * directions, and the leader transfers leadership to it.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Message, Takeover, TakeoverReply } from '#base/wire/cluster/consensus-message.ts';
import { releaseOf } from './advance-vote.ts';
import type { Campaign } from './ballot.ts';
import { onConsentedPreVoteWon } from './challenge.ts';
import { askPreVotes, startPreVote, startVote } from './election.ts';
import { unfitReason } from './leader-fitness.ts';
import type { LeaderState } from './leader-state.ts';
import { leaseValid } from './lease.ts';
import { cannotLead, certificateOf, header, type RaftState, rankOfPeer, send } from './state.ts';
import { holdsToReset } from './timing.ts';
import { bestTarget, onPrepared, startTransfer } from './transfer.ts';

/** The challenger's side, at every tick and heartbeat. */
export function driveChallenge(core: RaftState): void {
  const { challenge, leader } = core;
  const nowMs = core.now.monoMs;
  const { holdMs, heartbeatMs } = core.options.timing;
  const fit =
    leader !== null &&
    leader !== core.id &&
    !core.lead &&
    rankOfPeer(core, core.id) > rankOfPeer(core, leader) &&
    certificateOf(core, leader) !== null &&
    !cannotLead(core) &&
    !unfitReason(core) &&
    core.applied >= core.commit - 1024;
  if (!fit || !leader) {
    challenge.steadySinceMs = null;
    return;
  }
  challenge.steadySinceMs ??= nowMs;
  if (nowMs < challenge.steadySinceMs + holdMs) return;
  if (nowMs < challenge.askedMs + 5 * heartbeatMs) return;
  challenge.askedMs = nowMs;
  send(core, leader, { type: 'takeover', ...header(core), phase: 'ask' });
}

/** Why the leader does not consent, or null. */
function whyNot(core: RaftState, lead: LeaderState, from: PeerId): string | null {
  const nowMs = core.now.monoMs;
  const { holdMs, leaseMs } = core.options.timing;
  const progress = lead.progress.get(from);
  if (core.local.paused) return 'paused';
  if (!lead.committedOwn || !leaseValid(core, core.now)) return 'no-lease';
  if (lead.transfer || lead.leaseDropped) return 'handing-over';
  if (!core.log.configuration.voters.includes(from)) return 'not-a-voter';
  if (core.log.configuration.outgoing) return 'joint';
  if (rankOfPeer(core, from) <= rankOfPeer(core, core.id)) return 'rank';
  if (!progress || progress.cannotLead !== null) return progress?.cannotLead ?? 'unheard';
  if (nowMs - progress.lastAckMs > leaseMs) return 'silent';
  if (progress.steadySinceMs === null || nowMs - progress.steadySinceMs < holdMs) return 'hold';
  const { lastTakeoverMs, cooldownMs } = core.challenge;
  const lastedMs = nowMs - lead.sinceMs;
  const cooldown =
    lastedMs >= holdsToReset * holdMs ? core.options.timing.takeoverCooldownMs : cooldownMs;
  if (lastTakeoverMs !== null && nowMs - lastTakeoverMs < cooldown) return 'cool-down';
  const best = bestTarget(core, lead);
  if (best && rankOfPeer(core, best) > rankOfPeer(core, from)) return 'higher-rank';
  return null;
}

export function onTakeover(core: RaftState, from: PeerId, message: Takeover): void {
  const { lead } = core;
  if (!lead || message.term !== core.hard.term) return;
  const { transfer } = lead;
  if (transfer?.to === from && message.phase === 'ready') {
    onPrepared(core, lead, transfer);
    return;
  }
  const code = whyNot(core, lead, from);
  if (message.phase === 'ask')
    send(core, from, {
      type: 'takeover-reply',
      ...header(core),
      consent: code === null,
      code: code ?? 'consent',
    });
  else if (code === null) startTransfer(core, lead, from, 'takeover', []);
}

export function onTakeoverReply(core: RaftState, from: PeerId, message: TakeoverReply): void {
  if (core.leader !== from || message.term !== core.hard.term || !message.consent) return;
  core.challenge.invited = false;
  startPreVote(core, 'takeover', releaseOf(from, message.term));
}

/**
 * The leader is about to transfer leadership to this node, which now collects advance votes. Every
 * heartbeat repeats the invitation. Distant voters and slow disks take longer than a heartbeat
 * interval, so the pre-vote stays open and is resent only to voters that have not granted it.
 */
export function onInvited(core: RaftState, leader: PeerId): void {
  const { campaign, prepared, preVoteSentMs } = core.election;
  const { heartbeatMs, leaseMs } = core.options.timing;
  const nowMs = core.now.monoMs;
  core.challenge.invited = true;
  const consent = releaseOf(leader, core.hard.term);
  // Voters that answered an older pre-vote may be unreachable by now.
  const isRecent = (asked: Campaign | null): asked is Campaign =>
    asked?.release?.leader === leader &&
    asked.release.term === consent.term &&
    nowMs < asked.startedMs + leaseMs;
  if (isRecent(prepared)) onConsentedPreVoteWon(core, consent);
  else if (campaign && nowMs < preVoteSentMs + heartbeatMs) return;
  else if (isRecent(campaign)) askPreVotes(core, campaign);
  else startPreVote(core, 'transfer', consent);
}

/** When `driveChallenge` must run next. */
export function challengeWakeMs(core: RaftState): Ms {
  const { steadySinceMs, askedMs } = core.challenge;
  if (steadySinceMs === null) return Number.POSITIVE_INFINITY;
  const { holdMs, heartbeatMs } = core.options.timing;
  return Math.max(steadySinceMs + holdMs, askedMs + 5 * heartbeatMs);
}

/** The leader asks this node to take over now; nothing more will be in the log of its term. */
export function onTimeoutNow(core: RaftState, from: PeerId, message: Message): void {
  if (message.term !== core.hard.term || core.leader !== from) return;
  startVote(core, releaseOf(from, message.term));
}
