/**
 * The mutable state of one node, shared by all files of this module, and the helpers that they all
 * need. Each other file owns one rule and changes this state through plain functions.
 *
 * Invariants: `commit` never decreases; `applied <= applying <= commit`; `hard.term` never
 * decreases.
 */

import { assert } from '#base/assert.ts';
import type { LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import {
  type Message,
  type PreVote,
  protocolVersion,
} from '#base/wire/cluster/consensus-message.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Obstacle } from '#base/wording/election-text.ts';
import { type AdvanceVote, recall } from './advance-vote.ts';
import type { ConsensusOptions, HardState, LocalConditions, NodeState } from './api.ts';
import type { Campaign } from './ballot.ts';
import type { Challenge } from './challenge.ts';
import type { PendingProposals } from './forward.ts';
import type { LeaderState } from './leader-state.ts';
import type { LearnerState } from './learner.ts';
import type { LinkStates } from './links.ts';
import { type Base, emptyBase, Log } from './log.ts';
import type { LogRetention } from './log-retention.ts';
import { Output } from './output.ts';
import { PromiseTable } from './promises.ts';
import { isVoter, votersOf } from './quorum.ts';
import type { PendingReads } from './read-index.ts';
import { electionMs, pauseMsMin, promiseLengthMs } from './timing.ts';

/** The follower's side of elections; instants are of this node's monotonic clock. */
export interface Election {
  deadlineMs: Ms;
  /** An attempt that is due earlier than the deadline: fast path, or a repeat. */
  retryAtMs: Ms;
  campaign: Campaign | null;
  round: number;
  /** When the first veto of this leaderless period arrived; it starts the rank timeout. */
  firstVetoMs: Ms | null;
  /** When this node last sent a pre-vote. */
  preVoteSentMs: Ms;
  /** The leader whose loss began this leaderless period; null if none was known. */
  lostLeader: PeerId | null;
  /** Since when no leader is known. */
  lostAtMs: Ms;
  /** The leader that this node heard directly, not through another replica. */
  heard: PeerId | null;
  /** When the leader was last heard, by this node or by the replica that reported it. */
  spokeMs: Ms;
  /** When the last heartbeat of a leader came. */
  beatMs: Ms;
  /** Real votes and adopted terms in this leaderless period; more attempts mean longer pauses. */
  attempts: number;
  /** After its own resignation a node does not lead until then. */
  pausedUntilMs: Ms;
  /** The latest pre-vote that was won with a leader's consent, with its advance votes. */
  prepared: Campaign | null;
  /** A restarted node vetoes nobody until a leader has committed. */
  mayVeto: boolean;
  /** The request for a missing suffix that is under way; `end` is the chain hash of our end. */
  suffix: { id: number; from: PeerId; term: Term; end: string; sentMs: Ms } | null;
  fetchId: number;
}

export interface RaftState {
  readonly options: ConsensusOptions;
  readonly id: PeerId;
  readonly log: Log;
  readonly out: Output;
  readonly links: LinkStates;
  readonly promises: PromiseTable;
  now: Now;
  /** This node's current certificate. */
  certificate: Certificate;
  hard: HardState;
  advanceVote: AdvanceVote | null;
  state: NodeState;
  leader: PeerId | null;
  /** Highest index known to equal the log of this term's leader. */
  matched: LogIndex;
  commit: LogIndex;
  applied: LogIndex;
  applying: LogIndex;
  /** Since when entries wait for an answer of the catalog without any progress. */
  applySinceMs: Ms | null;
  /** When a persist job last completed. */
  persistedMs: Ms;
  /**
   * A received snapshot that its persist job is still bringing into the catalog: until that job is
   * durable nothing is applied, and `applied` is what the old catalog holds.
   */
  installing: { readonly job: number; readonly index: LogIndex } | null;
  local: LocalConditions;
  /** Why this node neither votes nor leads any more, or null. */
  broken: 'corrupt' | 'store-failed' | 'identity-clash' | null;
  leaseMsHeard: Ms;
  rttMs: Ms;
  acting: boolean;
  /** The reason in the last `degraded` event. */
  degraded: string | null;
  /** When the right to act ends unless the lease is renewed; kept while acting. */
  actingUntilMs: Ms;
  readonly election: Election;
  /** Pre-votes refused by a promise while the link to its leader had closed, by candidate. */
  readonly early: Map<PeerId, { message: PreVote; shown: Certificate | null }>;
  lead: LeaderState | null;
  /** Peers that get a snapshot, and the log that they will need after it. */
  readonly held: Map<PeerId, LogRetention>;
  readonly learner: LearnerState;
  readonly pendingProposals: PendingProposals;
  readonly pendingReads: PendingReads;
  readonly challenge: Challenge;
}

export const goodConditions: LocalConditions = {
  storeWritable: true,
  diskStalled: false,
  narrowPeers: [],
  draining: false,
  undialable: false,
  paused: false,
  trouble: null,
  health: null,
  loopLagMs: 0,
};

function baseOf(options: ConsensusOptions): Base {
  return options.restored.snapshot ?? emptyBase();
}

export function createRaftState(
  options: ConsensusOptions,
  queues: Pick<RaftState, 'learner' | 'pendingProposals' | 'pendingReads' | 'challenge'>,
): RaftState {
  const { restored, now } = options;
  const base = baseOf(options);
  const start = Math.max(base.index, restored.appliedIndex);
  const log = new Log(options.epoch, base, restored.entries, options.stateVersion);
  const promises = new PromiseTable();
  const lengthMs = promiseLengthMs(restored.hardState.leaseMsLongest);
  if (lengthMs > 0) promises.assumeUnknown(now.monoMs + lengthMs, lengthMs);
  return {
    options,
    id: options.id,
    log,
    out: new Output(),
    links: new Map(),
    promises,
    now,
    certificate: options.certificate,
    ...recall(restored.hardState, log.lastTerm),
    state: 'learner',
    leader: null,
    matched: 0,
    commit: start,
    applied: start,
    applying: start,
    applySinceMs: null,
    persistedMs: now.monoMs,
    installing: null,
    local: goodConditions,
    broken: null,
    leaseMsHeard: 0,
    rttMs: 0,
    acting: false,
    degraded: null,
    actingUntilMs: Number.NEGATIVE_INFINITY,
    early: new Map(),
    election: {
      deadlineMs: 0,
      retryAtMs: Number.POSITIVE_INFINITY,
      campaign: null,
      round: 0,
      firstVetoMs: null,
      preVoteSentMs: Number.NEGATIVE_INFINITY,
      lostLeader: null,
      lostAtMs: now.monoMs,
      heard: null,
      spokeMs: now.monoMs,
      beatMs: Number.NEGATIVE_INFINITY,
      attempts: 0,
      pausedUntilMs: 0,
      prepared: null,
      mayVeto: false,
      suffix: null,
      fetchId: 0,
    },
    lead: null,
    held: new Map(),
    ...queues,
  };
}

export function header(core: RaftState): { v: number; cluster: string; epoch: string; term: Term } {
  const { clusterId: cluster, epoch } = core.options;
  return { v: protocolVersion, cluster, epoch, term: core.hard.term };
}

export function send(core: RaftState, to: PeerId, message: Message): void {
  core.out.send(to, message);
}

/** The certificate of a peer: what the mesh knows of it, or else its member record. */
export function certificateOf(
  core: RaftState,
  peer: PeerId,
  shown: Certificate | null = null,
): Certificate | null {
  if (peer === core.id) return core.certificate;
  return shown ?? core.log.configuration.members.find((item) => item.peerId === peer) ?? null;
}

/**
 * The rank from the member record, which is the same on every node. The certificate, which may be
 * in renewal, counts only for a peer without a record. With two sources of rank, two nodes could
 * each wait for the other.
 */
export function rankOfPeer(
  core: RaftState,
  peer: PeerId,
  shown: Certificate | null = null,
): number {
  const record = core.log.configuration.members.find((item) => item.peerId === peer);
  return (record ?? certificateOf(core, peer, shown))?.rank ?? 0;
}

/** One pause between attempts: at least 10 ms, or a round trip. */
export function pauseMs(core: RaftState): Ms {
  return Math.max(pauseMsMin, core.rttMs);
}

/**
 * The pause between real votes. Their round trip includes two fsyncs, the candidate's and the
 * voter's; without that allowance, candidates on slow disks would preempt each other forever.
 */
export function votePauseMs(core: RaftState): Ms {
  return Math.max(pauseMsMin, core.rttMs + 2 * core.out.fsyncMs);
}

/** Election timeouts of silence after which a non-voter considers the leader lost. */
const learnerTimeouts = 3;

export function resetElectionTimer(core: RaftState): void {
  const { timing, prng } = core.options;
  const stretch = {
    leaseMs: core.leaseMsHeard,
    rttMs: core.rttMs,
    loopLagMs: core.local.loopLagMs,
  };
  // A non-voter hears from the leader less often, and cannot replace it anyway.
  const timeouts = isVoter(core.log.configuration, core.id) ? 1 : learnerTimeouts;
  core.election.deadlineMs = core.now.monoMs + timeouts * electionMs(timing, stretch, prng);
  core.election.retryAtMs = Number.POSITIVE_INFINITY;
}

/** Whether this node resigned recently and its successor has not been lost for long. */
function isPaused({ now, election, options }: RaftState): boolean {
  if (now.monoMs >= election.pausedUntilMs) return false;
  const lostForMs = election.lostLeader === null ? 0 : now.monoMs - election.lostAtMs;
  return lostForMs < 2 * options.timing.electionMsMax;
}

/** Why this node cannot lead now under any circumstances, or null. */
export function cannotLead(core: RaftState): Obstacle | null {
  const { certificate } = core;
  if (core.broken) return core.broken;
  if (core.log.understood < core.log.lastIndex) return 'version';
  // Before the role, because it also keeps a witness or a standby out of the quorum.
  if (core.local.diskStalled) return 'disk-stalled';
  const voter = isVoter(core.log.configuration, core.id);
  if (!voter && certificate.votes && core.local.undialable) return 'not-dialable';
  if (!certificate.leads) return 'role';
  if (!certificate.votes) return 'role';
  // The log may know of its new role before its certificate has arrived.
  if (core.log.configuration.members.find(({ peerId }) => peerId === core.id)?.leads === false)
    return 'role';
  if (!voter) return 'not-a-voter';
  if (!core.local.storeWritable) return 'store-not-writable';
  if (isPaused(core)) return 'paused-after-resignation';
  return null;
}

type Ranked = { readonly rank: number; readonly peerId: PeerId };

/** The order of leaders: the higher rank first, and then the lower peer id. */
export const precedes = (a: Ranked, b: Ranked): boolean =>
  a.rank > b.rank || (a.rank === b.rank && a.peerId < b.peerId);

/** This node's position by rank among the voters that may lead (0 is best), ignoring `without`. */
export function rankPositionOf(core: RaftState, without: PeerId | null): number {
  const mine = { rank: rankOfPeer(core, core.id), peerId: core.id };
  let position = 0;
  for (const peer of votersOf(core.log.configuration)) {
    if (peer === core.id || peer === without) continue;
    const other = certificateOf(core, peer);
    if (!other?.leads) continue;
    if (precedes({ rank: rankOfPeer(core, peer), peerId: peer }, mine)) position += 1;
  }
  return position;
}

/** Reports a refused message, which has no other effect. */
export function refuse(core: RaftState, from: PeerId, code: string, detail: string): void {
  core.out.facts.push({ type: 'refused-message', from, code, detail });
}

/** Reports that the log is damaged or contradicts a leader's. This node stops voting. */
export function declareCorrupt(core: RaftState, detail: string): void {
  core.out.facts.push({ type: 'corruption', detail });
  core.broken = 'corrupt';
}

export function advanceCommit(core: RaftState, index: LogIndex): void {
  if (index <= core.commit) return;
  assert(index <= core.log.lastIndex, 'the commit index lies within the log');
  core.commit = index;
  // What is committed is in the log of every later leader.
  core.matched = Math.max(core.matched, index);
}
