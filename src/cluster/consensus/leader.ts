/**
 * The leader's logic: taking office, the replies to its heartbeats and appends, and its periodic
 * work. It steps down when no majority answers for an election timeout.
 */

import { assert } from '#base/assert.ts';
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { AppendReply, HeartbeatReply } from '#base/wire/cluster/consensus-message.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import type { Campaign } from './ballot.ts';
import { cooldownAtStart } from './challenge.ts';
import { advanceAsLeader, driveChanges, promoteEarly } from './conf-change.ts';
import { nextTurn } from './heartbeat-turns.ts';
import { beat } from './heartbeats.ts';
import { type LeaderState, Rounds, regularDueMs } from './leader-state.ts';
import {
  firstProgress,
  noteAnswer,
  noteMatch,
  noteSteady,
  noteStoring,
  type Progress,
  takeBack,
  toProbe,
} from './progress.ts';
import { onLeaderKnown } from './proposals.ts';
import { isVoter, reached } from './quorum.ts';
import { resolveReads } from './read-index.ts';
import { appendAsLeader, checkForLoss, chooseDirect, progressOf } from './replicate.ts';
import { maybeResign, stalledMs } from './resignation.ts';
import { cannotLead, type RaftState } from './state.ts';
import { setState, stepDown } from './state-changes.ts';
import { electionMsMin, pauseMsMin } from './timing.ts';
import { driveTransfer, resignStalled } from './transfer.ts';
import { isVoteless } from './voter-liveness.ts';

/** Makes the winner of a real vote the leader. It acts once its voters' promises have expired. */
export function becomeLeader(core: RaftState, campaign: Campaign): void {
  assert(!core.lead, 'a term is won once');
  assert(campaign.term === core.hard.term, 'a campaign wins its own term');
  assert(core.hard.vote === core.id, 'a leader has voted for itself');
  const nowMs = core.now.monoMs;
  const byTransfer = campaign.release !== null;
  const byTakeover = byTransfer && core.challenge.won;
  const cooldownMs = cooldownAtStart(core);
  const opening = encodeCbor({
    leader: core.id,
    byTakeover,
    takeoverEver: byTakeover || core.challenge.lastTakeoverMs !== null,
    cooldownMs,
  });
  const lead: LeaderState = {
    sinceMs: nowMs,
    termStart: core.log.lastIndex + 1,
    progress: new Map(),
    rounds: new Rounds(),
    round: 0,
    heartbeatDueMs: nowMs,
    regularMs: nowMs,
    calmRounds: 0,
    direct: [],
    committedOwn: false,
    leaseDropped: false,
    actAfterMs: campaign.promiseUntilMs,
    dirty: true,
    flushAtMs: Number.POSITIVE_INFINITY,
    waiting: new Map(),
    remote: new Map(),
    uncommittedBytes: 0,
    awaitedIndex: 0,
    uncommittedSinceMs: nowMs,
    appendedMs: core.now.monoMs,
    reads: [],
    transfer: null,
    failedHeirs: new Map(),
    changes: [],
    changeOrigin: null,
    commits: [],
    byTakeover,
    unfitSinceMs: null,
    cooldownMs,
    configuration: core.log.configuration,
  };
  core.lead = lead;
  for (const { peerId } of core.log.configuration.members) {
    if (peerId === core.id) continue;
    const voted = campaign.answers.get(peerId);
    // The old leader has sent everybody what it sent to the target of its transfer.
    const end = voted && byTransfer ? core.log : voted;
    lead.progress.set(peerId, firstProgress(peerId, core.log, end, nowMs));
  }
  core.election.retryAtMs = Number.POSITIVE_INFINITY;
  core.election.firstVetoMs = null;
  core.election.heard = null;
  setState(core, 'leader', core.id, byTransfer ? 'transfer' : 'elected');
  appendAsLeader(core, lead, 'empty', opening);
  chooseDirect(core, lead);
  beat(core, lead);
  onLeaderKnown(core);
}

/** The peer may have restarted: it is no longer steady, and must prepare for a transfer again. */
export function noteRestart(lead: LeaderState, peer: PeerId): void {
  const progress = lead.progress.get(peer);
  if (progress) {
    progress.steadySinceMs = null;
    progress.clock = null;
  }
  if (lead.transfer?.to === peer) lead.transfer.prepared = false;
}

/** Sends a newly linked peer a heartbeat soon, and resends what the old link lost. */
export function greetSoon(core: RaftState, lead: LeaderState, peer: PeerId): void {
  const progress = lead.progress.get(peer);
  if (!progress || !lead.direct.includes(peer)) return;
  if (progress.mode === 'replicate') toProbe(progress, progress.match + 1);
  lead.dirty = true;
  lead.calmRounds = 0;
  const lastMs = lead.heartbeatDueMs - core.options.timing.heartbeatMs;
  const soonMs = Math.max(core.now.monoMs, lastMs + pauseMsMin);
  lead.heartbeatDueMs = Math.min(lead.heartbeatDueMs, soonMs);
}

export function onHeartbeatReply(core: RaftState, from: PeerId, message: HeartbeatReply): void {
  const { lead } = core;
  if (!lead || message.term !== core.hard.term) return;
  const progress = progressOf(core, lead, from);
  const nowMs = core.now.monoMs;
  if (message.round > lead.round) return;
  // Reads add rounds, so a distant peer may answer one whose send time is gone. It still counts.
  const sent = lead.rounds.sentAt(message.round);
  const rttMs = sent ? nowMs - sent.monoMs : null;
  if (rttMs !== null)
    progress.rttMs = progress.rttMs === null ? rttMs : progress.rttMs * 0.8 + rttMs * 0.2;
  // A restarted peer lost what it received (a slow disk only delays `match`): resend the commit.
  if (message.round >= progress.ackedRound && message.received < progress.match) {
    progress.sentCommit = 0;
    noteRestart(lead, from);
  }
  progress.ackedRound = Math.max(progress.ackedRound, message.round);
  // Silence breaks steadiness, even if the peer was fit before and after it.
  if (nowMs - progress.lastAckMs > core.options.timing.electionMsMin) progress.steadySinceMs = null;
  noteAnswer(progress, message, nowMs);
  if (message.clockMs !== undefined) progress.clock = { peerMs: message.clockMs, arrivedMs: nowMs };
  acknowledge(core, lead, progress, message.match);
  noteSteady(progress, core.commit, core.now.monoMs);
  checkForLoss(core, lead, progress, message.received);
  core.rttMs = slowestVoterMs(core, lead);
  resolveReads(core, lead);
  driveTransfer(core, lead);
  promoteEarly(core, lead, from);
}

/** The round trip that an election would take: to the slowest voter of the fastest majority. */
function slowestVoterMs(core: RaftState, lead: LeaderState): Ms {
  return -reached(core.log.configuration, (peer) =>
    peer === core.id ? 0 : -(lead.progress.get(peer)?.rttMs ?? 0),
  );
}

export function onAppendReply(core: RaftState, from: PeerId, message: AppendReply): void {
  const { lead } = core;
  if (!lead || message.term !== core.hard.term) return;
  // No peer can hold entries that were never written; the next append would start there.
  if (message.match > core.log.lastIndex) return;
  const progress = progressOf(core, lead, from);
  progress.lastAckMs = core.now.monoMs;
  lead.dirty = true;
  if (!message.ok) {
    acknowledge(core, lead, progress, message.match);
    // Only a rejection of the latest attempt matters; older ones are superseded.
    if (message.refused >= progress.next) return;
    if (message.refused <= progress.match) {
      if (!takeBack(progress, message)) return;
      // No election replaces a committed entry, so the peer runs from an old copy of its disk.
      if (message.refused <= core.commit)
        core.out.facts.push({ type: 'log-went-backwards', peer: from, lost: message.refused });
    }
    toProbe(progress, Math.min(message.hint, message.refused - 1) + 1);
    return;
  }
  if (progress.mode === 'probe') {
    progress.mode = 'replicate';
    progress.waitingSinceMs = null;
    progress.next = Math.max(message.match + 1, progress.match + 1);
  }
  acknowledge(core, lead, progress, message.match);
  driveTransfer(core, lead);
  promoteEarly(core, lead, from);
}

function acknowledge(
  core: RaftState,
  lead: LeaderState,
  progress: Progress,
  match: LogIndex,
): void {
  if (match > core.log.lastIndex) return;
  if (progress.mode === 'snapshot' && match >= core.log.base.index) toProbe(progress, match + 1);
  if (noteMatch(progress, match)) {
    lead.dirty = true;
    advanceAsLeader(core, lead);
  }
}

/** Samples the commit index. Of samples older than an election timeout, it keeps the newest. */
function noteCommitAt(core: RaftState, lead: LeaderState): void {
  const nowMs = core.now.monoMs;
  lead.commits.push({ atMs: nowMs, index: core.commit });
  const oldMs = nowMs - core.options.timing.electionMsMax;
  while (lead.commits[1] && lead.commits[1].atMs <= oldMs) lead.commits.shift();
}

function noteStoringOfPeers(core: RaftState, lead: LeaderState): void {
  const { lastIndex } = core.log;
  for (const peer of lead.direct) {
    const isNarrow = core.local.narrowPeers.includes(peer);
    noteStoring(progressOf(core, lead, peer), { lastIndex, isNarrow }, core.now.monoMs);
  }
}

/** Runs the leader's periodic work and timeouts. */
export function tickLeader(core: RaftState): void {
  const { lead } = core;
  if (!lead) return;
  const nowMs = core.now.monoMs;
  const { timing } = core.options;
  if (nowMs >= regularDueMs(lead, timing.heartbeatMs)) {
    const spared = nextTurn(core, lead);
    lead.regularMs = nowMs;
    chooseDirect(core, lead);
    beat(core, lead, spared);
    lead.dirty = true;
    noteCommitAt(core, lead);
    noteStoringOfPeers(core, lead);
    driveChanges(core, lead);
  }
  if (nowMs >= lead.flushAtMs) lead.dirty = true;
  const heardMs = reached(core.log.configuration, (peer) =>
    peer === core.id ? nowMs : (lead.progress.get(peer)?.lastAckMs ?? lead.sinceMs),
  );
  const stretch = { leaseMs: timing.leaseMs, rttMs: core.rttMs, loopLagMs: core.local.loopLagMs };
  const timeout = electionMsMin(timing, stretch);
  if (nowMs - heardMs >= timeout) {
    stepDown(core, 'no-majority-answers');
    return;
  }
  const { broken } = core;
  if (broken || !isVoter(core.log.configuration, core.id) || !core.certificate.leads) {
    stepDown(core, broken ?? (core.certificate.leads ? 'not-a-voter' : 'role'));
    return;
  }
  if (stalledMs(core) >= timeout || isVoteless(cannotLead(core))) resignStalled(core, lead);
  maybeResign(core, lead);
  driveTransfer(core, lead);
}
