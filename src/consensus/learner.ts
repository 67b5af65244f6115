/**
 * Pulling committed entries. Whoever gets no appends from the leader asks a voter or standby, which
 * answers at once or, when it has nothing new, as soon as it has; so a learner is one hop behind
 * and costs the leader nothing. A node that knows no configuration yet asks whomever it is
 * linked to.
 */
import type { LogIndex, Ms, PeerId } from '../base/brand.ts';
import type { Now } from '../base/clock.ts';
import type { FetchReply } from '../wire/consensus-message.ts';
import { becomeFollower } from './election.ts';
import { type Asked, type Parked, parkHeartbeats, releaseParked } from './fetches.ts';
import { acceptEntries, advanceCommit } from './follower.ts';
import { onLeaderKnown, onLeaderLost } from './forward.ts';
import { noteCommit } from './freshness.ts';
import { createTermJumpLimit, type TermJumpLimit } from './message-validation.ts';
import { isMember } from './quorum.ts';
import { header, type RaftState, resetElectionTimer, send } from './state.ts';
import { onSuffix } from './suffix.ts';
import { noteLeader } from './takeover.ts';

export interface LearnerState {
  /** The leader pushes entries to this node, or says that it does not; null: nothing heard. */
  direct: boolean | null;
  /** When it last did or said so. */
  directMs: Ms;
  commitHeard: LogIndex;
  /** When all that is applied here was all that the cluster had committed; null: never. */
  wholeAt: Now | null;
  /** What is to be applied until that is so as of a later time. */
  awaited: { readonly index: LogIndex; readonly saidAt: Now } | null;
  source: PeerId | null;
  /** The request under way. */
  request: { id: number; sentMs: Ms } | null;
  /** Requests that linked sources left unanswered for as long as an answer was waited for. */
  vain: number;
  /** Requests in a row that brought nothing, though there is more. */
  fruitless: number;
  nextMs: Ms;
  /** Requests of this step by who asks and what for: a page is read and sent once for each. */
  readonly asked: Map<string, Asked>;
  /** Pullers that wait here for something new. */
  readonly parked: Map<PeerId, Parked>;
  parkedCommit: LogIndex;
  readonly belief: TermJumpLimit;
  /** When this node, leading, last gave way to the later term of a member without a vote. */
  concededMs: Ms;
}

/** Election timeouts of silence after which nobody is told of a leader by others any more. */
const hearsayTimeouts = 20;
/** Answers that don't come in time double the time for the next one so often. */
const vainMax = 5;
/** So many sources in a row may have lost vote or membership since; then the leader is one, too. */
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
    belief: createTermJumpLimit(),
    concededMs: Number.NEGATIVE_INFINITY,
  };
}

/**
 * Voters wait for the leader; everybody else pulls unless the leader pushes. Who believes to be a
 * voter may have missed the end of its vote: when it hears that nothing will be pushed, or nothing
 * at all for an election timeout, it pulls, too, and so learns of configuration and leader.
 */
function mayPull(core: RaftState): boolean {
  if (core.lead || core.broken) return false;
  if (core.state === 'learner') return true;
  return core.leader === null ? core.now.monoMs >= orphanedAtMs(core) : !core.learning.direct;
}

const orphanedAtMs = (core: RaftState): Ms =>
  core.election.lostAtMs + core.options.timing.electionMsMax;

function pulls(core: RaftState): boolean {
  if (!mayPull(core)) return false;
  const { direct, directMs } = core.learning;
  const { electionMsMin } = core.options.timing;
  return !direct || core.now.monoMs - directMs > electionMsMin;
}

export function learnerWakeMs(core: RaftState): Ms {
  const { learning } = core;
  let wake = Number.POSITIVE_INFINITY;
  for (const { untilMs } of learning.parked.values()) wake = Math.min(wake, untilMs);
  if (!mayPull(core)) {
    const waits = !core.lead && !core.broken && core.leader === null;
    return waits ? Math.min(wake, orphanedAtMs(core)) : wake;
  }
  const { electionMsMin } = core.options.timing;
  const pullMs = learning.direct ? learning.directMs + electionMsMin + 1 : learning.nextMs;
  return Math.min(wake, pullMs > core.now.monoMs ? pullMs : learning.nextMs);
}

const isLinked = ({ links }: RaftState, peer: PeerId): boolean => links.get(peer)?.open === true;

function chooseSource(core: RaftState): PeerId | null {
  const { configuration } = core.log;
  const { links, learning, options } = core;
  const voting = configuration.members
    .filter(({ peerId, votes }) => votes && peerId !== core.id)
    .map(({ peerId }) => peerId);
  const known = voting.length > 0 ? voting : [...links.keys()].filter((peer) => peer !== core.id);
  const isApart = (peer: PeerId): boolean => links.get(peer)?.apart === true;
  // Members that are in another epoch refuse to answer; they are asked where nobody else is left.
  const ours = known.filter((peer) => !isApart(peer));
  const among = ours.length > 0 ? ours : known;
  const open = among.filter((peer) => isLinked(core, peer));
  // All the voters that it knows of may have been replaced while it was off, by strangers to it.
  const others = [...links.keys()].filter(
    (peer) => isLinked(core, peer) && !isApart(peer) && !isMember(configuration, peer),
  );
  const from = open.length > 0 ? open : voting.length > 0 ? [...among, ...others] : [];
  // The leader and the last source are spared where somebody else can answer. Who knows no voters,
  // or none that is there, may be linked to others that know as little.
  const spares = voting.length > 0 && open.length > 0 ? core.leader : null;
  const isSpared = (peer: PeerId): boolean =>
    peer === learning.source || (peer === spares && learning.fruitless <= fruitlessMax);
  const spared = from.filter((peer) => !isSpared(peer));
  const pool = spared.length > 0 ? spared : from;
  return pool.length > 0 ? options.prng.pick(pool) : null;
}

export function tickLearner(core: RaftState): void {
  const { learning } = core;
  releaseParked(core);
  if (!pulls(core) || core.now.monoMs < learning.nextMs) return;
  const { request, source, vain } = learning;
  if (request && source && isLinked(core, source)) learning.vain = Math.min(vainMax, vain + 1);
  learning.source = chooseSource(core);
  pull(core);
}

/**
 * How long an answer is waited for. It may be a whole page on a slow line, and whoever asks again
 * meanwhile gets the same page again, before anything else that the line carries.
 */
const answerMsMax = ({ options }: RaftState, vain: number): Ms =>
  options.timing.heartbeatMs * (parkHeartbeats + 3) * 2 ** vain;

function pull(core: RaftState): void {
  const { learning, log, now } = core;
  const { source, vain } = learning;
  learning.nextMs = now.monoMs + answerMsMax(core, source && isLinked(core, source) ? vain : 0);
  if (!source) return;
  core.election.fetchId += 1;
  learning.fruitless += 1;
  learning.request = { id: core.election.fetchId, sentMs: now.monoMs };
  send(core, source, {
    type: 'fetch',
    ...header(core),
    id: learning.request.id,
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
  const { learning } = core;
  if (!pulls(core)) return;
  const { request, vain } = learning;
  if (request?.id !== message.id) {
    // Late, but its entries are committed, and its word of the leader is as good as its age.
    if (message.code === 'ok') learn(core, message);
    return;
  }
  const waitedMs = core.now.monoMs - request.sentMs;
  if (vain > 0 && waitedMs < answerMsMax(core, vain - 1)) learning.vain = vain - 1;
  learning.request = null;
  if (message.code === 'not-member') core.out.facts.push({ type: 'not-a-member', from });
  if (message.code === 'not-member' || message.code === 'behind') {
    learning.nextMs = core.now.monoMs + parkHeartbeats * core.options.timing.heartbeatMs;
    return;
  }
  const { monoMs, skippedMs } = core.now;
  // It waited there at most so long; the rest of the time it was on its way.
  const wayMs = Math.max(0, waitedMs - parkHeartbeats * core.options.timing.heartbeatMs);
  const saidAt = { monoMs: monoMs - wayMs - (message.silentMs ?? 0), skippedMs };
  // Who was started anew and knows no leader counts the silence from its start.
  noteCommit(core, message.commit, message.leader === null ? null : saidAt);
  if (message.code === 'compacted') {
    noteWord(core, message);
    learning.nextMs = core.now.monoMs + 20 * core.options.timing.heartbeatMs;
    core.election.fetchId += 1;
    send(core, from, { type: 'snapshot-request', ...header(core), id: core.election.fetchId });
    return;
  }
  if (!learn(core, message)) return;
  // Too many wait there already: it answers at once, and would again.
  if (message.entries.length === 0 && waitedMs < core.options.timing.heartbeatMs) {
    learning.nextMs = monoMs + parkHeartbeats * core.options.timing.heartbeatMs;
    return;
  }
  // News keeps the source; silence tries another one, which may know more.
  if (message.entries.length === 0) learning.source = chooseSource(core) ?? learning.source;
  pull(core);
}

/** Takes what is new of a page of committed entries; false: it does not fit. */
function learn(core: RaftState, message: FetchReply): boolean {
  noteWord(core, message);
  if (acceptEntries(core, message) !== 'ok') return false;
  const end = message.prevIndex + message.entries.length;
  advanceCommit(core, Math.min(message.commit, end));
  const { learning } = core;
  if (message.entries.length > 0 || core.commit >= learning.commitHeard) learning.fruitless = 0;
  return true;
}

/**
 * The source's link closed, or it is of another epoch: the next one is asked soon, at the pace of
 * heartbeats.
 */
export function onNoAnswer(core: RaftState, from: PeerId): void {
  const { learning, now, options } = core;
  if (learning.request === null || learning.source !== from) return;
  learning.request = null;
  learning.nextMs = now.monoMs + options.timing.heartbeatMs;
}

/**
 * Term and leader as the replica knows them. Two that only pull could tell each other of a dead
 * leader for ever; therefore the word travels with its age, and an old one names nobody.
 */
function noteWord(core: RaftState, message: FetchReply): void {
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
