/**
 * The consensus core: it takes one event at a time, and `ready()` returns the resulting work. This
 * file routes events to the files that own the rules and drives all timeouts. It rejects messages
 * from another cluster, epoch or protocol version before any rule sees them. The core never waits,
 * reads a clock or uses randomness of its own.
 */

import { assert, unreachable } from '#base/assert.ts';
import type { Ms, PeerId } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { encodeChange, encodeConfiguration } from '#base/wire/cluster/configuration.ts';
import { type Message, protocolVersions } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { saveHardState } from './advance-vote.ts';
import type { ActingRight, Consensus, ConsensusOptions, Event, Ready, Status } from './api.ts';
import { createChallenge, noteOpening } from './challenge.ts';
import { advanceAsLeader } from './conf-change.ts';
import { onOwnVoteDurable, onVoteReply, startVote } from './election.ts';
import { electionWakeMs, tickElection } from './election-timer.ts';
import { onOrder } from './fence.ts';
import { answerAsked, onFetch, releaseParked } from './fetches.ts';
import { onAppend, onHeartbeat } from './follower.ts';
import {
  createPendingProposals,
  flushProposals,
  onProposeReply,
  tickProposals,
} from './forward.ts';
import { staleMs } from './freshness.ts';
import { greetSoon, noteRestart, onAppendReply, onHeartbeatReply, tickLeader } from './leader.ts';
import { unfitReason } from './leader-fitness.ts';
import { regularDueMs } from './leader-state.ts';
import {
  createLearnerState,
  learnerWakeMs,
  onFetchReply,
  onLinkClosed,
  onNoAnswer,
  tickLearner,
} from './learner.ts';
import { leaseUntilMs, whyNotActing } from './lease.ts';
import { noteApart, onLinkChange } from './links.ts';
import { noteHas } from './log-retention.ts';
import { exceedsRights, isImpossible, termOf } from './message-validation.ts';
import type { Progress } from './progress.ts';
import { onApplied, onLeaderKnown, onPropose, propose, resumeProposals } from './proposals.ts';
import {
  createPendingReads,
  flushReads,
  onRead,
  onReadReply,
  startRead,
  tickReads,
} from './read-index.ts';
import { flushAppends, onSnapshotSent } from './replicate.ts';
import { degradation, noteDegraded } from './resignation.ts';
import {
  onCompact,
  onSnapshotDurable,
  onSnapshotReceived,
  onSnapshotRequest,
  snapshotMeta,
} from './snapshot.ts';
import {
  cannotLead,
  certificateOf,
  createRaftState,
  header,
  type RaftState,
  refuse,
  resetElectionTimer,
  send,
} from './state.ts';
import { becomeFollower, refreshState, stepDown } from './state-changes.ts';
import {
  challengeWakeMs,
  driveChallenge,
  onTakeover,
  onTakeoverReply,
  onTimeoutNow,
} from './takeover.ts';
import { validateTiming } from './timing.ts';
import { encodeTransfer, transferWakeMs } from './transfer.ts';
import { answerEarly, onPreVote, onVote } from './voting.ts';

/** Maximum number of entries passed to the catalog and not yet applied. */
const applyingMax = 8192;
const applyBatchMax = 1024;
const applyBatchBytesMax = 4 * 1024 * 1024;
const nothingToApply: readonly Entry[] = [];

export function createConsensus(options: ConsensusOptions): Consensus {
  const wrong = validateTiming(options.timing);
  if (wrong.length > 0) throw new AgentError('bad-request', `timing: ${wrong.join('; ')}`);
  const core = createRaftState(options, {
    learner: createLearnerState(),
    pendingProposals: createPendingProposals(options.prng),
    pendingReads: createPendingReads(options.prng),
    challenge: createChallenge(options),
  });
  resetElectionTimer(core);
  if (options.bootstrap && core.log.lastIndex === 0) bootstrap(core);
  refreshState(core);
  return {
    step(now, event) {
      core.now = now;
      dispatch(core, event);
      resumeProposals(core);
      noteActing(core);
      noteDegraded(core);
    },
    ready: () => takeReady(core),
    nextWakeMs: () => nextWakeMs(core),
    mayAct: (now) => mayAct(core, now),
    status: (now) => statusOf(core, now),
    staleMs: (now) => staleMs(core, now),
    snapshotMeta: (index) => snapshotMeta(core, index),
  };
}

/** The first node of a cluster writes the first configuration, with itself as the only voter. */
function bootstrap(core: RaftState): void {
  const { certificate, id, firstStateVersion: stateVersion } = core.options;
  const first = { members: [certificate], voters: [id], outgoing: null };
  const data = encodeConfiguration(stateVersion === undefined ? first : { ...first, stateVersion });
  saveHardState(core, { term: 1, vote: id });
  core.out.append(core.log.append(1, 'config', data));
  const { index, configuration } = core.log.configured;
  core.out.facts.push({ type: 'configuration-changed', configuration, index });
  startVote(core, null);
}

function dispatch(core: RaftState, event: Event): void {
  switch (event.type) {
    case 'tick':
      tick(core);
      return;
    case 'message':
      onMessage(core, event.from, event.message, event.certificate);
      return;
    case 'link':
      onLinkChange(core.links, event.peer, event.change, core.now.monoMs);
      if (event.change === 'opened' && core.lead) greetSoon(core, core.lead, event.peer);
      if (event.change === 'opened' && event.peer === core.leader) onLeaderKnown(core);
      // A closed link reveals a restart sooner than a timeout does.
      if (event.change === 'closed' && core.lead) noteRestart(core.lead, event.peer);
      if (event.change === 'closed') onLinkClosed(core, event.peer);
      answerEarly(core, event.change);
      tickElection(core);
      tickLearner(core);
      return;
    case 'persisted':
      onPersisted(core, event.id);
      return;
    case 'store-failed':
      core.broken = 'store-failed';
      if (core.lead) stepDown(core, 'store-failed');
      return;
    case 'identity-clash':
      core.broken = 'identity-clash';
      if (core.lead) stepDown(core, 'identity-clash');
      return;
    case 'applied':
      onApplied(core, event);
      core.pendingReads.dirty = core.pendingReads.pending.size > 0;
      return;
    case 'propose':
      propose(core, { kind: 'command', ...event });
      return;
    case 'reconfigure':
      propose(core, { ...event, kind: 'reconfigure', data: encodeChange(event.change) });
      return;
    case 'transfer':
      propose(core, { ...event, kind: 'transfer', data: encodeTransfer(event.to) });
      return;
    case 'read':
      startRead(core, event.ref, event.deadlineMs);
      return;
    case 'order':
      onOrder(core, event);
      return;
    case 'snapshot-received':
      onSnapshotReceived(core, event);
      return;
    case 'snapshot-sent':
      onSnapshotSent(core, event.to, event.ok);
      return;
    case 'compact':
      onCompact(core, event.index);
      return;
    case 'local':
      core.local = event.facts;
      return;
    case 'certified':
      assert(event.certificate.peerId === core.id, 'a node is certified for its own key');
      core.certificate = event.certificate;
      return;
    default:
      unreachable(event);
  }
}

function tick(core: RaftState): void {
  tickLeader(core);
  tickElection(core);
  tickLearner(core);
  driveChallenge(core);
  tickProposals(core);
  tickReads(core);
}

function onPersisted(core: RaftState, id: number): void {
  const end = core.out.persisted(id, core.hard.term, core.now.monoMs);
  core.persistedMs = core.now.monoMs;
  if (end > core.log.durable) core.log.durable = Math.min(end, core.log.lastIndex);
  onSnapshotDurable(core);
  onOwnVoteDurable(core);
  if (core.lead) advanceAsLeader(core, core.lead);
}

/** Which field of the message header does not match this node, or null. */
function mismatch(
  core: RaftState,
  message: Message,
): 'epoch-mismatch' | 'cluster-mismatch' | 'version-mismatch' | null {
  if (message.v < protocolVersions.min || message.v > protocolVersions.max)
    return 'version-mismatch';
  if (message.cluster !== core.options.clusterId) return 'cluster-mismatch';
  return message.epoch === core.options.epoch ? null : 'epoch-mismatch';
}

function onMessage(
  core: RaftState,
  from: PeerId,
  message: Message,
  shown: Certificate | null,
): void {
  if (from === core.id) return;
  if (message.type === 'reject') {
    refuse(core, from, message.code, 'refused by the peer');
    noteApart(core.links, from, true);
    onNoAnswer(core, from);
    return;
  }
  const code = mismatch(core, message);
  noteApart(core.links, from, code !== null);
  if (code) {
    refuse(core, from, code, message.type);
    send(core, from, { type: 'reject', ...header(core), code });
    return;
  }
  const { leads, votes } = certificateOf(core, from, shown) ?? { leads: true, votes: true };
  const leaderOnly = message.type === 'heartbeat' || message.type === 'append';
  if (!leads && (leaderOnly || message.type === 'timeout-now')) {
    refuse(core, from, 'forbidden', `${message.type} of a member that may not lead`);
    return;
  }
  const impossible = isImpossible(core, termOf(message));
  if (impossible || (!votes && exceedsRights(core, message))) {
    if (impossible) refuse(core, from, 'impossible-term', message.type);
    else refuse(core, from, 'forbidden', `${message.type} of a member that may not vote`);
    // A node that knows no voters yet may have fetched from this peer; try the next one soon.
    if (message.type === 'fetch-reply') onNoAnswer(core, from);
    return;
  }
  route(core, from, message, shown);
}

type Routed = Exclude<Message, { type: 'reject' }>;

function route(core: RaftState, from: PeerId, message: Routed, shown: Certificate | null): void {
  switch (message.type) {
    case 'pre-vote':
      onPreVote(core, from, message, shown);
      return;
    case 'vote':
      onVote(core, from, message, shown);
      return;
    case 'pre-vote-reply':
    case 'vote-reply':
      onVoteReply(core, from, message);
      return;
    case 'heartbeat':
      onHeartbeat(core, from, message);
      driveChallenge(core);
      return;
    case 'append':
      onAppend(core, from, message);
      return;
    case 'heartbeat-reply':
      noteHigherTerm(core, message);
      onHeartbeatReply(core, from, message);
      return;
    case 'append-reply':
      noteHigherTerm(core, message);
      onAppendReply(core, from, message);
      return;
    case 'propose':
      onPropose(core, from, message);
      return;
    case 'propose-reply':
      onProposeReply(core, from, message);
      return;
    case 'read':
      onRead(core, from, message);
      return;
    case 'read-reply':
      onReadReply(core, from, message);
      return;
    case 'timeout-now':
      onTimeoutNow(core, from, message);
      return;
    case 'fetch':
      noteHas(core, from, message.commit);
      onFetch(core, from, message);
      return;
    case 'fetch-reply':
      onFetchReply(core, from, message);
      return;
    case 'snapshot-request':
      onSnapshotRequest(core, from, message);
      return;
    case 'takeover':
      onTakeover(core, from, message);
      return;
    case 'takeover-reply':
      onTakeoverReply(core, from, message);
      return;
    default:
      unreachable(message);
  }
}

/** A reply from a later term ends this node's leadership. */
function noteHigherTerm(core: RaftState, message: Message): void {
  if (message.term > core.hard.term) becomeFollower(core, message.term, null, 'higher-term');
}

function takeReady(core: RaftState): Ready {
  const { lead } = core;
  flushReads(core);
  flushProposals(core);
  if (lead && core.lead === lead) flushAppends(core, lead);
  answerAsked(core);
  releaseParked(core);
  return core.out.take(takeApply(core), applySoon(core), core.now.monoMs);
}

/** A leader or candidate needs apply results to answer proposals, and so does a pending read. */
function applySoon(core: RaftState): boolean {
  return core.state !== 'follower' && core.state !== 'learner'
    ? true
    : core.pendingReads.pending.size > 0;
}

/** Committed entries for the catalog, in order, a bounded number ahead of its answers. */
function takeApply(core: RaftState): readonly Entry[] {
  // The catalog never runs ahead of what this node's own log holds durably.
  const to = Math.min(core.commit, core.log.durable, core.log.understood);
  if (core.installing || core.applying >= to) return nothingToApply;
  if (core.applying - core.applied >= applyingMax) return nothingToApply;
  assert(core.applied <= core.applying, 'only entries that were handed out are applied');
  const from = core.applying + 1;
  const entries = core.log.slice(from, to, applyBatchMax, applyBatchBytesMax);
  for (const entry of entries) if (entry.kind === 'empty') noteOpening(core, entry);
  core.applying += entries.length;
  core.applySinceMs ??= core.now.monoMs;
  return entries;
}

function nextWakeMs(core: RaftState): Ms {
  const { lead, pendingProposals, pendingReads } = core;
  let wake = Math.min(electionWakeMs(core), learnerWakeMs(core), challengeWakeMs(core));
  wake = Math.min(
    wake,
    pendingProposals.nextDeadlineMs,
    pendingProposals.resendAtMs,
    pendingReads.nextDeadlineMs,
  );
  if (pendingReads.pending.size > 0)
    wake = Math.min(wake, core.now.monoMs + core.options.timing.heartbeatMs);
  if (!lead) return wake;
  const regularMs = regularDueMs(lead, core.options.timing.heartbeatMs);
  wake = Math.min(wake, regularMs, lead.flushAtMs, transferWakeMs(core, lead));
  // Wake up so that `acting-changed` is emitted at the right instant.
  if (core.acting) return Math.min(wake, core.actingUntilMs);
  return lead.actAfterMs > core.now.monoMs ? Math.min(wake, lead.actAfterMs) : wake;
}

function mayAct(core: RaftState, now: Now): ActingRight | null {
  if (whyNotActing(core, now)) return null;
  return { epoch: core.options.epoch, term: core.hard.term };
}

function noteActing(core: RaftState): void {
  const untilMs = leaseUntilMs(core, core.now);
  const why = whyNotActing(core, core.now, untilMs);
  const acting = why === null;
  const { monoMs } = core.now;
  // A suspended process notices late; its right to act ended with the last lease it saw.
  const atMs = acting ? monoMs : Math.min(monoMs, core.actingUntilMs);
  if (acting) core.actingUntilMs = untilMs;
  if (acting === core.acting) return;
  core.acting = acting;
  const { term } = core.hard;
  core.out.facts.push({ type: 'acting-changed', acting, atMs, term, reason: why ?? 'lease' });
}

const progressOf = (progress: Progress): Status['progress'][number] => {
  const {
    peer,
    match,
    lastAckMs,
    rttMs,
    cannotLead: reason,
    steadySinceMs,
    stuckSinceMs,
  } = progress;
  return { peer, match, lastAckMs, rttMs, cannotLead: reason, steadySinceMs, stuckSinceMs };
};

function statusOf(core: RaftState, now: Now): Status {
  const { lead, log, hard } = core;
  const leaseMsRemaining = Math.max(0, leaseUntilMs(core, now) - now.monoMs);
  return {
    id: core.id,
    state: core.state,
    term: hard.term,
    leader: core.leader,
    inProgress: core.election.campaign !== null || (lead?.transfer ?? null) !== null,
    acting: mayAct(core, now) !== null,
    leaseMsRemaining: Number.isFinite(leaseMsRemaining) ? leaseMsRemaining : 0,
    cannotLeadReason: cannotLead(core) ?? unfitReason(core),
    degraded: degradation(core),
    configuration: log.configuration,
    firstIndex: log.firstIndex,
    lastIndex: log.lastIndex,
    commitIndex: core.commit,
    appliedIndex: core.applied,
    progress: lead ? [...lead.progress.values()].map(progressOf) : [],
  };
}
