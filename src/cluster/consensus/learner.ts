/**
 * Pulls committed entries. A node that gets no appends from the leader fetches from a voter or
 * standby, which answers as soon as it has new entries. A learner is thus one hop behind and costs
 * the leader nothing. A node without a configuration fetches from any linked peer.
 */
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import type { FetchReply } from '#base/wire/cluster/consensus-message.ts';
import { noteLeader } from './challenge.ts';
import { type Asked, type Parked, parkHeartbeats, releaseParked } from './fetches.ts';
import { acceptEntries } from './follower.ts';
import { onLeaderLost } from './forward.ts';
import { noteCommit } from './freshness.ts';
import { createTermJumpLimit, type TermJumpLimit } from './message-validation.ts';
import { onLeaderKnown } from './proposals.ts';
import { isMember } from './quorum.ts';
import { advanceCommit, header, type RaftState, resetElectionTimer, send } from './state.ts';
import { becomeFollower } from './state-changes.ts';
import { onSuffix } from './suffix-reply.ts';

export interface LearnerState {
  /** Whether the leader pushes entries to this node; null before the leader has been heard. */
  direct: boolean | null;
  /** When the leader last pushed entries or announced that it does. */
  directMs: Ms;
  commitHeard: LogIndex;
  /** When this node last had applied everything that the cluster had committed; null if never. */
  wholeAt: Now | null;
  /** The index to apply before `wholeAt` can advance to `asOf`. */
  awaited: { readonly index: LogIndex; readonly asOf: Now } | null;
  source: PeerId | null;
  /** The request under way. */
  request: { id: number; sent: Now } | null;
  /** Requests to linked sources that timed out; each doubles the next timeout. */
  vain: number;
  /** Consecutive requests that brought no entries although more exist. */
  fruitless: number;
  nextMs: Ms;
  /** This step's requests by sender and purpose, so that each page is read and sent once. */
  readonly asked: Map<string, Asked>;
  /** Fetch requests that wait here for new entries. */
  readonly parked: Map<PeerId, Parked>;
  parkedCommit: LogIndex;
  readonly termJumpLimit: TermJumpLimit;
  /** When this node, as leader, last yielded to the later term of a non-voting member. */
  concededMs: Ms;
  /** When the link to the leader last closed. */
  leaderClosedMs: Ms;
}

/** A second-hand report of a leader is ignored once it is this many election timeouts old. */
const hearsayTimeouts = 20;
/** After this many election timeouts, the voters that a node reaches may be a minority. */
const electionTimeoutsMax = 4;
/** The fetch timeout doubles at most this often. */
const vainMax = 5;
/**
 * After more fruitless requests than this, the leader is a source too: the others may have lost
 * their vote or membership.
 */
const fruitlessMax = 1;

export function createLearnerState(): LearnerState {
  return {
    direct: null,
    directMs: Number.NEGATIVE_INFINITY,
    commitHeard: 0,
    wholeAt: null,
    awaited: null,
    source: null,
    request: null,
    vain: 0,
    fruitless: 0,
    nextMs: 0,
    asked: new Map(),
    parked: new Map(),
    parkedCommit: 0,
    termJumpLimit: createTermJumpLimit(),
    concededMs: Number.NEGATIVE_INFINITY,
    leaderClosedMs: Number.NEGATIVE_INFINITY,
  };
}

/**
 * Voters wait for the leader; all other nodes pull unless the leader pushes. A node may not know
 * that it has lost its vote. So a voter also pulls when the leader announces that it will not push,
 * or after an election timeout without a leader, and thereby learns the configuration and the
 * leader.
 */
function mayPull(core: RaftState): boolean {
  if (core.lead || core.broken) return false;
  if (core.state === 'learner') return true;
  return core.leader === null ? core.now.monoMs >= orphanedAtMs(core) : !core.learner.direct;
}

const orphanedAtMs = (core: RaftState): Ms =>
  core.election.lostAtMs + core.options.timing.electionMsMax;

function pulls(core: RaftState): boolean {
  if (!mayPull(core)) return false;
  const { direct, directMs } = core.learner;
  const { electionMsMin } = core.options.timing;
  return !direct || core.now.monoMs - directMs > electionMsMin;
}

export function learnerWakeMs(core: RaftState): Ms {
  const { learner } = core;
  let wake = Number.POSITIVE_INFINITY;
  for (const { untilMs } of learner.parked.values()) wake = Math.min(wake, untilMs);
  if (!mayPull(core)) {
    const waits = !core.lead && !core.broken && core.leader === null;
    return waits ? Math.min(wake, orphanedAtMs(core)) : wake;
  }
  const { electionMsMin } = core.options.timing;
  const pullMs = learner.direct ? learner.directMs + electionMsMin + 1 : learner.nextMs;
  return Math.min(wake, pullMs > core.now.monoMs ? pullMs : learner.nextMs);
}

const isLinked = ({ links }: RaftState, peer: PeerId): boolean => links.get(peer)?.open === true;

/**
 * The linked voters, while an election is probably under way. They hear its result first. Through a
 * chain of standbys, each hop may take a whole poll.
 */
function electorsOf(core: RaftState): PeerId[] {
  const { links, leader, log, now, options } = core;
  const sinceLostMs = now.monoMs - core.learner.leaderClosedMs;
  if (sinceLostMs > electionTimeoutsMax * options.timing.electionMsMax) return [];
  if (leader !== null && links.get(leader)?.open !== false) return [];
  return log.configuration.voters.filter((peer) => isLinked(core, peer) && !links.get(peer)?.apart);
}

function chooseSource(core: RaftState): PeerId | null {
  const electors = electorsOf(core);
  if (electors.length > 0) return core.options.prng.pick(electors);
  const { configuration } = core.log;
  const { links, learner, options } = core;
  const voting = configuration.members
    .filter(({ peerId, votes }) => votes && peerId !== core.id)
    .map(({ peerId }) => peerId);
  const known = voting.length > 0 ? voting : [...links.keys()].filter((peer) => peer !== core.id);
  const isApart = (peer: PeerId): boolean => links.get(peer)?.apart === true;
  // Members in another epoch refuse to answer; ask them only if no other is left.
  const ours = known.filter((peer) => !isApart(peer));
  const among = ours.length > 0 ? ours : known;
  const open = among.filter((peer) => isLinked(core, peer));
  // All voters that this node knows may have been replaced by unknown peers while it was down.
  const others = [...links.keys()].filter(
    (peer) => isLinked(core, peer) && !isApart(peer) && !isMember(configuration, peer),
  );
  const from = open.length > 0 ? open : voting.length > 0 ? [...among, ...others] : [];
  // Avoid the leader and the last source if another peer can answer. A node that knows or reaches
  // no voter does not avoid the leader, as its other peers may know as little.
  const spares = voting.length > 0 && open.length > 0 ? core.leader : null;
  const isSpared = (peer: PeerId): boolean =>
    peer === learner.source || (peer === spares && learner.fruitless <= fruitlessMax);
  const spared = from.filter((peer) => !isSpared(peer));
  const pool = spared.length > 0 ? spared : from;
  return pool.length > 0 ? options.prng.pick(pool) : null;
}

export function tickLearner(core: RaftState): void {
  const { learner } = core;
  releaseParked(core);
  if (!pulls(core) || core.now.monoMs < learner.nextMs) return;
  const { request, source, vain } = learner;
  if (request && source && isLinked(core, source)) learner.vain = Math.min(vainMax, vain + 1);
  learner.source = chooseSource(core);
  pull(core);
}

/**
 * The fetch timeout. A reply may be a full page on a slow link, and an early retry would queue the
 * same page again ahead of all other traffic.
 */
const answerMsMax = ({ options }: RaftState, vain: number): Ms =>
  options.timing.heartbeatMs * (parkHeartbeats + 3) * 2 ** vain;

function pull(core: RaftState): void {
  const { learner, log, now } = core;
  const { source, vain } = learner;
  learner.nextMs = now.monoMs + answerMsMax(core, source && isLinked(core, source) ? vain : 0);
  if (!source) return;
  core.election.fetchId += 1;
  learner.fruitless += 1;
  learner.request = { id: core.election.fetchId, sent: { ...now } };
  send(core, source, {
    type: 'fetch',
    ...header(core),
    id: learner.request.id,
    purpose: 'learn',
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    commit: core.commit,
  });
}

export function onFetchReply(core: RaftState, from: PeerId, message: FetchReply): void {
  if (message.purpose === 'suffix') {
    onSuffix(core, from, message);
    return;
  }
  const { learner } = core;
  if (!pulls(core)) return;
  const { request, vain } = learner;
  if (request?.id !== message.id) {
    // A late reply is still useful: its entries are committed, and its leader hint has an age.
    if (message.code === 'ok') learn(core, message);
    return;
  }
  const waitedMs = core.now.monoMs - request.sent.monoMs;
  if (vain > 0 && waitedMs < answerMsMax(core, vain - 1)) learner.vain = vain - 1;
  learner.request = null;
  if (message.code === 'not-member') core.out.facts.push({ type: 'not-a-member', from });
  if (message.code === 'not-member' || message.code === 'behind') {
    learner.nextMs = core.now.monoMs + parkHeartbeats * core.options.timing.heartbeatMs;
    return;
  }
  const { monoMs } = core.now;
  noteCommit(core, message.commit, dateReply(core, request.sent, message));
  if (message.code === 'compacted') {
    noteLeaderHint(core, message);
    learner.nextMs = core.now.monoMs + 20 * core.options.timing.heartbeatMs;
    core.election.fetchId += 1;
    send(core, from, { type: 'snapshot-request', ...header(core), id: core.election.fetchId });
    return;
  }
  if (!learn(core, message)) return;
  // The source has too many parked requests: it answered immediately and would do so again.
  if (message.entries.length === 0 && waitedMs < core.options.timing.heartbeatMs) {
    learner.nextMs = monoMs + parkHeartbeats * core.options.timing.heartbeatMs;
    return;
  }
  // Keep a source that has new entries; otherwise try another, which may know more.
  if (message.entries.length === 0) learner.source = chooseSource(core) ?? learner.source;
  pull(core);
}

/** When a reply's commit index was current, on this node's clock; null if unknown. */
function dateReply(core: RaftState, sent: Now, message: FetchReply): Now | null {
  const { commitAfterMs = null } = message;
  if (commitAfterMs === null) return null;
  const monoMs = Math.min(core.now.monoMs, sent.monoMs + commitAfterMs);
  return { monoMs, skippedMs: sent.skippedMs };
}

/** Appends the new part of a page of committed entries. Returns false if it does not fit. */
function learn(core: RaftState, message: FetchReply): boolean {
  noteLeaderHint(core, message);
  if (acceptEntries(core, message) !== 'ok') return false;
  const end = message.prevIndex + message.entries.length;
  advanceCommit(core, Math.min(message.commit, end));
  const { learner } = core;
  if (message.entries.length > 0 || core.commit >= learner.commitHeard) learner.fruitless = 0;
  return true;
}

/**
 * The source's link closed or it is in another epoch: ask the next source after one heartbeat
 * interval.
 */
export function onNoAnswer(core: RaftState, from: PeerId): void {
  const { learner, now, options } = core;
  if (learner.request === null || learner.source !== from) return;
  learner.request = null;
  learner.nextMs = now.monoMs + options.timing.heartbeatMs;
}

/** If it was the leader's link, a learner that waits at a standby asks a voter instead. */
export function onLinkClosed(core: RaftState, peer: PeerId): void {
  const { learner } = core;
  onNoAnswer(core, peer);
  if (peer !== core.leader || core.state !== 'learner') return;
  learner.leaderClosedMs = core.now.monoMs;
  const electors = electorsOf(core);
  if (learner.source !== null && electors.length > 0 && !electors.includes(learner.source))
    onNoAnswer(core, learner.source);
}

/**
 * Adopts the term and leader that the source reports. Two pulling nodes could keep reporting a dead
 * leader to each other, so the report carries its age, and the leader of an old report is ignored.
 */
function noteLeaderHint(core: RaftState, message: FetchReply): void {
  const { term, silentMs = 0 } = message;
  const old = silentMs > hearsayTimeouts * core.options.timing.electionMsMax;
  const leader = old ? null : message.leader;
  if (term < core.hard.term || leader === core.id) return;
  const spokeMs = core.now.monoMs - silentMs;
  if (term === core.hard.term && leader === core.leader) {
    if (!leader) return;
    core.election.spokeMs = Math.max(core.election.spokeMs, spokeMs);
    resetElectionTimer(core);
    return;
  }
  if (!leader && term === core.hard.term) return;
  if (core.leader && core.leader !== leader) onLeaderLost(core);
  becomeFollower(core, term, leader, 'learned');
  core.election.spokeMs = spokeMs;
  if (!leader) return;
  noteLeader(core, leader);
  onLeaderKnown(core);
}
