/**
 * Take-over by rank. A node of strictly higher rank that has been able to lead for the hold time
 * asks the leader for consent. It then proves with a pre-vote that it reaches a majority in both
 * directions, and the leader transfers leadership to it.
 *
 * A take-over that lasts less than the hold time doubles the cool-down, and a leader that lasts ten
 * hold times resets it. The opening entry of every term carries the cool-down, so that all nodes
 * know it.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Release, Takeover, TakeoverReply } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { releaseOf } from './advance-vote.ts';
import type { ConsensusOptions } from './api.ts';
import type { Campaign } from './ballot.ts';
import { askPreVotes, startPreVote } from './election.ts';
import { unfitReason } from './leader-fitness.ts';
import type { LeaderState } from './leader-state.ts';
import { leaseValid } from './lease.ts';
import { cannotLead, certificateOf, header, type RaftState, rankOfPeer, send } from './state.ts';
import { cooldownMsMax, holdsToReset } from './timing.ts';
import {
  bestTarget,
  type EndedTransfer,
  onPrepared,
  settleTransfer,
  startTransfer,
} from './transfer.ts';

export interface Challenge {
  /** Since when this node has continuously been fit to lead and outranked its leader. */
  steadySinceMs: Ms | null;
  askedMs: Ms;
  /** This node won its latest pre-vote with consent, and notified the leader. */
  won: boolean;
  /** The consent was unsolicited: the leader wants to transfer leadership. */
  invited: boolean;
  /** The last known leader (possibly this node), and since when, on this node's clock. */
  current: PeerId | null;
  currentSinceMs: Ms;
  /** The current leader came by take-over, according to its opening entry. */
  byTakeover: boolean;
  /** When the last take-over was seen here; null: none. */
  lastTakeoverMs: Ms | null;
  cooldownMs: Ms;
  ended: EndedTransfer | null;
}

export function createChallenge(options: ConsensusOptions): Challenge {
  const challenge: Challenge = {
    steadySinceMs: null,
    askedMs: Number.NEGATIVE_INFINITY,
    won: false,
    invited: false,
    current: null,
    currentSinceMs: 0,
    byTakeover: false,
    lastTakeoverMs: null,
    cooldownMs: options.timing.takeoverCooldownMs,
    ended: null,
  };
  recall(challenge, options);
  return challenge;
}

/**
 * After a restart, the log shows whether a take-over ever happened, but not when. Assume that it
 * just happened, and assume the same if the history was compacted.
 */
function recall(challenge: Challenge, options: ConsensusOptions): void {
  const { entries, snapshot } = options.restored;
  const nowMs = options.now.monoMs;
  const opening = entries.findLast((entry) => entry.kind === 'empty' && entry.data.length > 0);
  if (opening) readOpening(challenge, opening, nowMs);
  else if (snapshot) challenge.lastTakeoverMs = nowMs;
}

/** A new leader (or this node) is known. */
export function noteLeader(core: RaftState, leader: PeerId): void {
  const { challenge } = core;
  challenge.won = false;
  if (challenge.ended) settleTransfer(core, challenge.ended, leader);
  challenge.ended = null;
  if (challenge.current === leader) return;
  challenge.cooldownMs = cooldownAfter(core);
  challenge.current = leader;
  challenge.currentSinceMs = core.now.monoMs;
  challenge.byTakeover = false;
}

/** The cool-down that applies after the current leader. */
function cooldownAfter(core: RaftState): Ms {
  const { challenge, now } = core;
  const { holdMs, takeoverCooldownMs } = core.options.timing;
  if (!challenge.current) return challenge.cooldownMs;
  const lastedMs = now.monoMs - challenge.currentSinceMs;
  if (lastedMs >= holdsToReset * holdMs) return takeoverCooldownMs;
  if (challenge.byTakeover && lastedMs < holdMs)
    return Math.min(cooldownMsMax, challenge.cooldownMs * 2);
  return challenge.cooldownMs;
}

/** The cool-down for the opening entry of this node's term. */
export function cooldownAtStart(core: RaftState): Ms {
  const cooldownMs = cooldownAfter(core);
  noteLeader(core, core.id);
  core.challenge.cooldownMs = cooldownMs;
  return cooldownMs;
}

export function noteLeadershipEnded(core: RaftState, lead: LeaderState): void {
  const { transfer } = lead;
  if (!transfer) return;
  const { to, reason, waiting } = transfer;
  core.challenge.ended = { to, reason, waiting };
}

/** Reads from a committed opening entry how the term began, and the cool-down. */
export function noteOpening(core: RaftState, entry: Entry): void {
  if (entry.kind === 'empty' && entry.data.length > 0)
    readOpening(core.challenge, entry, core.now.monoMs);
}

function readOpening(challenge: Challenge, entry: Entry, nowMs: Ms): void {
  const opening: unknown = decodeCbor(entry.data);
  if (opening === null || typeof opening !== 'object') return;
  if ('cooldownMs' in opening && typeof opening.cooldownMs === 'number')
    challenge.cooldownMs = opening.cooldownMs;
  challenge.byTakeover = 'byTakeover' in opening && opening.byTakeover === true;
  const ever = 'takeoverEver' in opening && opening.takeoverEver === true;
  if (challenge.byTakeover || (ever && challenge.lastTakeoverMs === null))
    challenge.lastTakeoverMs = nowMs;
}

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

/** A majority would vote for this node: notify the leader that it can transfer. */
export function onConsentedPreVoteWon(core: RaftState, consent: Release): void {
  if (core.leader !== consent.leader || core.hard.term !== consent.term) return;
  core.challenge.won = !core.challenge.invited;
  send(core, consent.leader, { type: 'takeover', ...header(core), phase: 'ready' });
}

/** When `driveChallenge` must run next. */
export function challengeWakeMs(core: RaftState): Ms {
  const { steadySinceMs, askedMs } = core.challenge;
  if (steadySinceMs === null) return Number.POSITIVE_INFINITY;
  const { holdMs, heartbeatMs } = core.options.timing;
  return Math.max(steadySinceMs + holdMs, askedMs + 5 * heartbeatMs);
}
