/**
 * The candidate's side of an election: requesting votes, counting replies and retrying. A pre-vote
 * does not raise the term. Vote requests are sent only after this node's own vote is durable. The
 * refusal code decides the next step: after an unexpired promise or a vote for another node the
 * candidate retries soon, with an outdated log it fetches the suffix from the refuser, and
 * otherwise it waits for the timeout.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type {
  LeaseRelease,
  PreVoteReply,
  VoteReply,
} from '#base/wire/cluster/consensus-message.ts';
import type { StateReason } from '#base/wording/election-text.ts';
import {
  castAdvanceVote,
  countAdvanceVotes,
  enterTerm,
  nextTerm,
  termOfTransfer,
} from './advance-vote.ts';
import {
  type Campaign,
  count,
  isHopeless,
  noteReply,
  rankTimeoutOf,
  reportBallot,
} from './ballot.ts';
import { onConsentedPreVoteWon } from './challenge.ts';
import { onLeaderLost } from './forward.ts';
import { becomeLeader } from './leader.ts';
import { isGone } from './links.ts';
import { votersOf } from './quorum.ts';
import {
  cannotLead,
  header,
  pauseMs,
  type RaftState,
  rankOfPeer,
  rankPositionOf,
  resetElectionTimer,
  send,
  votePauseMs,
} from './state.ts';
import { becomeFollower, endCampaign, setState } from './state-changes.ts';
import { askSuffix } from './suffix.ts';
import { promiseLengthMs } from './timing.ts';

export const never = Number.POSITIVE_INFINITY;

/** This node's promises bind its own vote, as they bind any voter's. */
function isBoundItself(core: RaftState, release: LeaseRelease | null): boolean {
  return core.promises
    .running(core.id, release, core.now.monoMs)
    .some((item) => !item.leader || !isGone(core.links, item.leader, core.rttMs, core.now.monoMs));
}

function newCampaign(
  core: RaftState,
  kind: Campaign['kind'],
  release: LeaseRelease | null,
  selfJob: number,
): Campaign {
  core.election.round += 1;
  const nowMs = core.now.monoMs;
  const campaign: Campaign = {
    kind,
    term: kind === 'vote' ? core.hard.term : nextTerm(core),
    round: core.election.round,
    startedMs: nowMs,
    lastTerm: core.log.lastTerm,
    lastIndex: core.log.lastIndex,
    release,
    configuration: core.log.configuration,
    answers: new Map(),
    vetoes: new Map(),
    advanceVotes: new Set(),
    selfJob,
    promiseUntilMs: nowMs + core.promises.remainingMs(core.id, release, nowMs),
    ended: false,
  };
  core.election.campaign = campaign;
  return campaign;
}

function grantSelf(core: RaftState, campaign: Campaign): void {
  const { lastTerm, lastIndex } = campaign;
  const rank = rankOfPeer(core, core.id);
  campaign.answers.set(core.id, {
    from: core.id,
    granted: true,
    code: 'granted',
    rank,
    lastTerm,
    lastIndex,
    cannotLead: null,
  });
}

/** Starts a pre-vote. With `consent`, this node stays a follower of the consenting leader. */
export function startPreVote(
  core: RaftState,
  reason: StateReason,
  consent: LeaseRelease | null = null,
): void {
  core.election.retryAtMs = never;
  if (cannotLead(core) || core.lead) return;
  if (isBoundItself(core, consent)) {
    core.election.retryAtMs = core.now.monoMs + 2 * pauseMs(core);
    return;
  }
  if (!consent) {
    if (core.leader) onLeaderLost(core);
    setState(core, 'candidate', null, reason);
  }
  endCampaign(core, false);
  const advanceVote = consent && castAdvanceVote(core, core.id, nextTerm(core));
  askPreVotes(core, newCampaign(core, 'pre-vote', consent, advanceVote ?? core.out.durableJob));
  onOwnVoteDurable(core);
}

/** Asks every voter that has not granted yet. */
export function askPreVotes(core: RaftState, campaign: Campaign): void {
  core.election.preVoteSentMs = core.now.monoMs;
  for (const to of votersOf(core.log.configuration)) {
    if (to === core.id || campaign.answers.get(to)?.granted) continue;
    send(core, to, {
      type: 'pre-vote',
      ...header(core),
      term: campaign.term,
      round: campaign.round,
      lastTerm: campaign.lastTerm,
      lastIndex: campaign.lastIndex,
      rank: rankOfPeer(core, core.id),
      consent: campaign.release,
    });
  }
}

/**
 * The deadline of a real vote. On slow disks the replies take longer than an election timeout, and
 * each new term makes a voter fsync again, so every failed vote gives the next one more time. The
 * extension is capped: a node whose fsync exceeds a timeout could not stay leader anyway, and one
 * disk stall must not delay elections for long.
 */
function ballotEndMs(core: RaftState): Ms {
  const { attempts, deadlineMs } = core.election;
  const { electionMsMin } = core.options.timing;
  const graceMs = electionMsMin * (2 ** Math.min(2, attempts - 1) - 1);
  const ownMs = Math.min(2 * votePauseMs(core), 4 * electionMsMin);
  return Math.max(deadlineMs + graceMs, core.now.monoMs + ownMs);
}

/** The real vote, in a new term; `transfer` when the leader asked for it. */
export function startVote(core: RaftState, transfer: LeaseRelease | null): void {
  if (cannotLead(core) || core.lead) return;
  if (isBoundItself(core, transfer)) {
    core.election.retryAtMs = core.now.monoMs + 2 * pauseMs(core);
    return;
  }
  if (core.leader) onLeaderLost(core);
  core.election.attempts += 1;
  endCampaign(core, core.election.campaign?.kind === 'pre-vote' && !transfer);
  const settled = transfer !== null;
  const term = transfer ? termOfTransfer(core, transfer) : nextTerm(core);
  const job = enterTerm(core, term, { vote: core.id, settled });
  core.matched = core.commit;
  core.election.suffix = null;
  setState(core, 'candidate', null, transfer ? 'transfer' : 'pre-vote-won');
  resetElectionTimer(core);
  core.election.deadlineMs = ballotEndMs(core);
  const campaign = newCampaign(core, 'vote', transfer, job);
  if (transfer) countAdvanceVotes(core, campaign, transfer);
  onOwnVoteDurable(core);
  if (core.lead) return;
  for (const to of votersOf(core.log.configuration)) {
    if (to === core.id || campaign.answers.has(to)) continue;
    core.out.sendAfter(job, to, {
      type: 'vote',
      ...header(core),
      lastTerm: campaign.lastTerm,
      lastIndex: campaign.lastIndex,
      rank: rankOfPeer(core, core.id),
      transfer,
    });
  }
}

/** Called after every completed persist job: this node's own vote counts once it is durable. */
export function onOwnVoteDurable(core: RaftState): void {
  const { campaign } = core.election;
  if (!campaign || campaign.answers.has(core.id)) return;
  if (core.out.durableJob < campaign.selfJob) return;
  grantSelf(core, campaign);
  tally(core);
}

export function onVoteReply(core: RaftState, from: PeerId, reply: PreVoteReply | VoteReply): void {
  const { campaign } = core.election;
  if (!reply.granted && reply.term > core.hard.term) {
    // Only our own term was too low: follow it and ask again soon.
    becomeFollower(core, reply.term, null, 'higher-term');
    core.election.attempts += 1;
    scheduleRetry(core, (1 + rankPositionOf(core, null)) * votePauseMs(core));
    return;
  }
  const kind = reply.type === 'vote-reply' ? 'vote' : 'pre-vote';
  if (!campaign || campaign.kind !== kind || reply.asked !== campaign.term) return;
  if (reply.type === 'pre-vote-reply' && reply.round !== campaign.round) return;
  noteReply(campaign, from, reply, core.now.monoMs);
  if (reply.code === 'veto') core.election.firstVetoMs ??= core.now.monoMs;
  if (reply.code === 'log') askSuffix(core, from, reply);
  if (reply.code === 'promise' && !campaign.release) retryAfterPromise(core, reply.promiseMs);
  tally(core);
}

/** Counts the answers and acts on the result. */
export function tally(core: RaftState): void {
  const { campaign } = core.election;
  if (!campaign) return;
  const timeout = rankTimeoutOf(core);
  const verdict = count(campaign, campaign.configuration, timeout);
  if (verdict === 'lost') reportBallot(core, campaign, false);
  if (verdict !== 'won') {
    if (isHopeless(campaign, timeout)) onLost(core, campaign);
    return;
  }
  if (campaign.kind === 'vote') {
    endCampaign(core, true);
    becomeLeader(core, campaign);
  } else if (campaign.release) {
    endCampaign(core, true);
    core.election.prepared = campaign;
    onConsentedPreVoteWon(core, campaign.release);
  } else startVote(core, null);
}

/**
 * After two quick attempts, each attempt doubles the pause, so that competing candidates settle.
 */
function scheduleRetry(core: RaftState, inMs: Ms): void {
  const factor = 2 ** Math.min(6, Math.max(0, core.election.attempts - 2));
  const atMs = core.now.monoMs + inMs * factor;
  core.election.retryAtMs = Math.min(core.election.retryAtMs, atMs);
}

/** The campaign stays open for late answers until the next attempt. */
function onLost(core: RaftState, campaign: Campaign): void {
  const codes = new Set<string>();
  for (const answer of campaign.answers.values()) if (!answer.granted) codes.add(answer.code);
  if (campaign.release && campaign.kind === 'pre-vote') {
    endCampaign(core, false);
    return;
  }
  if (codes.has('voted')) {
    scheduleRetry(core, (1 + rankPositionOf(core, core.election.lostLeader)) * votePauseMs(core));
  } else if (codes.has('promise') || codes.has('leader')) repeatWhileGone(core);
}

/** After a refusal because of a promise, retries while the old leader's link stays gone. */
function repeatWhileGone(core: RaftState): void {
  const { monoMs } = core.now;
  const { lostLeader, lostAtMs } = core.election;
  // Promises to a dead leader expire. Longer refusals mean a partition from a live leader.
  if (!lostLeader || monoMs > lostAtMs + 2 * promiseLengthMs(core.leaseMsHeard)) return;
  if (isGone(core.links, lostLeader, core.rttMs, monoMs)) scheduleRetry(core, 2 * pauseMs(core));
}

/** A voter that got one heartbeat more from a silent leader is free that much later. */
function retryAfterPromise(core: RaftState, promiseMs: Ms): void {
  if (promiseMs > 0 && promiseMs <= core.options.timing.heartbeatMs) scheduleRetry(core, promiseMs);
}

/** The vetoing node sent its own pre-vote, so its veto holds until the rank timeout. */
export function noteFollowed(core: RaftState, from: PeerId): void {
  const veto = core.election.campaign?.vetoes.get(from);
  if (veto) veto.followed = true;
}
