/**
 * Configuration changes. The leader makes one at a time, and only after it has committed an entry
 * of its own term. A change of voters uses joint consensus, which needs a majority of both halves
 * until the joint configuration is left. It starts only if both majorities answered within the last
 * lease.
 */

import type { PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import {
  type Configuration,
  type Departure,
  decodeChange,
  encodeConfiguration,
  membersMax,
  stateVersionOf,
} from '#base/wire/cluster/configuration.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { ConfigurationChange, Refusal } from './api.ts';
import { departedAfter, whyGone, withoutDeparture } from './departures.ts';
import { settleOrigin } from './forward.ts';
import { heartbeatTo, isGrowing, tolerantVoters } from './heartbeats.ts';
import { commitAsLeader } from './leader-commit.ts';
import type { LeaderState, Origin } from './leader-state.ts';
import { isMember, reached } from './quorum.ts';
import { appendAsLeader, chooseDirect, progressOf } from './replicate.ts';
import type { RaftState } from './state.ts';
import { refreshState } from './state-changes.ts';
import { isVoteless } from './voter-liveness.ts';
import { eligibleOf, nextVoters, type VoterInput, votersWithout } from './voters.ts';

/** Maximum number of queued changes. */
const changesMax = 64;
/** A change whose conditions are not met waits this long and is then refused. */
const changeMsMax = 10_000;

type Refused = { code: Refusal; detail: string };

export function queueChange(
  core: RaftState,
  lead: LeaderState,
  origin: Origin,
  data: Uint8Array,
): Refused | null {
  if (lead.changes.length >= changesMax)
    return { code: 'overloaded', detail: `${changesMax} configuration changes are already queued` };
  try {
    lead.changes.push({ origin, change: decodeChange(data), queuedMs: core.now.monoMs });
  } catch (thrown) {
    return { code: 'bad-request', detail: asAgentError(thrown).message };
  }
  driveChanges(core, lead);
  return null;
}

/** The configuration changed in the log, committed or not. */
export function onConfigurationChanged(core: RaftState): void {
  const { index, configuration } = core.log.configured;
  core.out.facts.push({ type: 'configuration-changed', configuration, index });
  refreshState(core);
  if (core.lead) chooseDirect(core, core.lead);
}

function busy(core: RaftState, lead: LeaderState): boolean {
  const { index, configuration } = core.log.configured;
  return !lead.committedOwn || index > core.commit || configuration.outgoing !== null;
}

/** Commits what it can, and goes on with the changes that have waited for that. */
export function advanceAsLeader(core: RaftState, lead: LeaderState): void {
  if (commitAsLeader(core, lead)) onOwnCommit(core, lead);
}

/** Leaves a joint configuration, and starts the next change. */
function onOwnCommit(core: RaftState, lead: LeaderState): void {
  const { index, configuration } = core.log.configured;
  if (lead.committedOwn && configuration.outgoing !== null && index <= core.commit) {
    const leaving = configuration.leaving ?? [];
    write(core, lead, lead.changeOrigin ? [lead.changeOrigin] : [], {
      ...configuration,
      leaving: [],
      members: configuration.members.filter(({ peerId }) => !leaving.includes(peerId)),
      outgoing: null,
    });
    lead.changeOrigin = null;
  }
  if (lead.changes.length > 0) driveChanges(core, lead);
}

function write(
  core: RaftState,
  lead: LeaderState,
  origins: readonly Origin[],
  next: Configuration,
): void {
  const known = new Set(core.log.configuration.members.map(({ peerId }) => peerId));
  const index = appendAsLeader(core, lead, 'config', encodeConfiguration(next));
  if (origins.length > 0) lead.waiting.set(index, origins);
  onConfigurationChanged(core);
  for (const { peerId } of next.members) {
    if (known.has(peerId) || peerId === core.id) continue;
    progressOf(core, lead, peerId);
    heartbeatTo(core, lead, peerId, lead.direct.includes(peerId));
  }
  // A single voter gets no reply that would advance the commit index.
  advanceAsLeader(core, lead);
}

/** Starts queued changes, then applies the automatic voter rule. */
export function driveChanges(core: RaftState, lead: LeaderState): void {
  while (lead.changes.length > 0 && !busy(core, lead) && !lead.transfer && !lead.leaseDropped) {
    const next = lead.changes[0];
    if (!next) break;
    const refused = start(core, lead, next.origin, next.change);
    if (refused === 'wait' && core.now.monoMs - next.queuedMs < changeMsMax) break;
    lead.changes.shift();
    if (refused === 'wait') {
      const detail = 'no majority of the old and the new voters answered, or one is not caught up';
      settleOrigin(core, next.origin, { type: 'refused', code: 'no-quorum', detail });
      continue;
    }
    if (refused) settleOrigin(core, next.origin, { type: 'refused', ...refused });
  }
  applyVoterRule(core, lead, 1);
}

/** Called for each answer. Promotes the standbys at once if they are enough to end the hurry. */
export function promoteEarly(core: RaftState, lead: LeaderState, from: PeerId): void {
  const { members, voters } = core.log.configuration;
  if (core.lead !== lead || !isGrowing(core) || voters.includes(from)) return;
  applyVoterRule(core, lead, Math.min(tolerantVoters, eligibleOf(members)));
}

function applyVoterRule(core: RaftState, lead: LeaderState, votersMin: number): void {
  if (lead.changes.length > 0 || busy(core, lead) || lead.transfer || lead.leaseDropped) return;
  // A paused cluster keeps its voters unless an operator changes them.
  if (core.local.paused) return;
  const change = nextVoters(voterInputOf(core, lead, core.log.configuration.members));
  if (change === null || change.voters.length < votersMin) return;
  if (answered(core, lead, change.voters)) enterJoint(core, lead, null, change.voters);
}

function voterInputOf(
  core: RaftState,
  lead: LeaderState,
  members: readonly Certificate[],
): VoterInput {
  const { voters } = core.log.configuration;
  return { members, voters, leader: core.id, stateOf: (peer) => candidateOf(core, lead, peer) };
}

function candidateOf(core: RaftState, lead: LeaderState, peer: PeerId) {
  const nowMs = core.now.monoMs;
  const { voterGraceMs, electionMsMax, holdMs } = core.options.timing;
  if (peer === core.id) return { alive: true, ready: true, steady: true };
  const progress = lead.progress.get(peer);
  if (!progress) return { alive: true, ready: false, steady: false };
  const isVoter = core.log.configuration.voters.includes(peer);
  // A peer that answers but cannot vote, store entries or receive large ones counts as silent.
  const stuckSinceMs = isVoter ? progress.stuckSinceMs : null;
  const failing = [progress.votelessSinceMs, progress.narrowSinceMs, stuckSinceMs];
  const quietMs = nowMs - Math.min(progress.lastAckMs, ...failing.filter((ms) => ms !== null));
  const past = lead.commits.findLast((item) => item.atMs <= nowMs - electionMsMax);
  const heard = progress.cannotLead !== 'unheard';
  // A new leader has no sample that old, but a standby may have all committed entries.
  const near = progress.match >= (past?.index ?? core.commit);
  const isNarrow = core.local.narrowPeers.includes(peer);
  const since = progress.steadySinceMs;
  return {
    alive: quietMs < (isVoter ? voterGraceMs : Math.min(voterGraceMs, electionMsMax)),
    ready: heard && near && progress.cannotLead !== 'not-dialable' && !isNarrow,
    steady: since !== null && nowMs - since >= holdMs,
  };
}

/** Whether majorities of the old and the new set answered within the last lease. */
function answered(core: RaftState, lead: LeaderState, voters: readonly PeerId[]): boolean {
  const nowMs = core.now.monoMs;
  const halves = { voters, outgoing: core.log.configuration.voters };
  const heardMs = reached(halves, (peer) => {
    if (peer === core.id) return nowMs;
    const progress = lead.progress.get(peer);
    // A peer that has not replied in this term has not answered, however new the term is.
    if (!progress || progress.cannotLead === 'unheard') return 0;
    return isVoteless(progress.cannotLead) ? 0 : progress.lastAckMs;
  });
  return heardMs > 0 && nowMs - heardMs <= core.options.timing.leaseMs;
}

function enterJoint(
  core: RaftState,
  lead: LeaderState,
  origin: Origin | null,
  voters: readonly PeerId[],
  along: { readonly departure?: Departure; readonly members?: readonly Certificate[] } = {},
): void {
  const { configuration } = core.log;
  const { departure = null, members = configuration.members } = along;
  lead.changeOrigin = origin;
  write(core, lead, [], {
    ...configuration,
    members,
    voters,
    outgoing: configuration.voters,
    leaving: departure ? [departure.peerId] : [],
    ...departedAfter(configuration, departure),
  });
}

function start(
  core: RaftState,
  lead: LeaderState,
  origin: Origin,
  change: ConfigurationChange,
): Refused | 'wait' | null {
  switch (change.type) {
    case 'admit':
      return admit(core, lead, origin, change);
    case 'forget':
      return forget(core, lead, origin, change);
    case 'voters':
      return setVoters(core, lead, origin, change.voters);
    case 'role':
      return setRole(core, lead, origin, change);
    case 'state':
      return raiseState(core, lead, origin, change.version);
  }
}

function raiseState(
  core: RaftState,
  lead: LeaderState,
  origin: Origin,
  version: number,
): Refused | null {
  const { configuration, stateVersion: known } = core.log;
  if (version > known)
    return { code: 'bad-request', detail: `the leader knows state version ${known} at most` };
  const stateVersion = Math.max(version, stateVersionOf(configuration));
  write(core, lead, [origin], { ...configuration, stateVersion });
  return null;
}

type Of<T extends ConfigurationChange['type']> = Extract<ConfigurationChange, { type: T }>;

/** The configuration with one more member, or why that member is refused. */
function withMember(configuration: Configuration, change: Of<'admit'>): Configuration | Refused {
  const { members, voters } = configuration;
  const { member } = change;
  const gone = whyGone(configuration, member.peerId);
  if (gone !== null && !change.anew) return { code: 'forbidden', detail: gone };
  if (voters.includes(member.peerId) && !member.votes)
    return { code: 'conflict', detail: `${member.peerId} is a voter; it cannot lose its vote` };
  const others = members.filter(({ peerId }) => peerId !== member.peerId);
  if (others.length >= membersMax)
    return { code: 'conflict', detail: `a cluster has at most ${membersMax} members` };
  return {
    ...configuration,
    members: [...others, member],
    ...(gone === null ? {} : withoutDeparture(configuration, member.peerId)),
  };
}

/**
 * Admits the member of the first queued change, and those directly behind it with the same entry.
 * Every node stores and applies each configuration whole. An admission changes no voter.
 */
function admit(
  core: RaftState,
  lead: LeaderState,
  origin: Origin,
  change: Of<'admit'>,
): Refused | null {
  const first = withMember(core.log.configuration, change);
  if (!('members' in first)) return first;
  let next = first;
  const origins = [origin];
  for (const queued of lead.changes.slice(1)) {
    const more = queued.change.type === 'admit' ? withMember(next, queued.change) : null;
    if (more === null || !('members' in more)) break;
    next = more;
    origins.push(queued.origin);
  }
  lead.changes.splice(1, origins.length - 1);
  write(core, lead, origins, next);
  return null;
}

function forget(
  core: RaftState,
  lead: LeaderState,
  origin: Origin,
  change: Of<'forget'>,
): Refused | 'wait' | null {
  const { configuration } = core.log;
  const { members, voters } = configuration;
  const { peerId: peer, how = 'forgotten', atMs = 0, by = '' } = change;
  const member = members.find(({ peerId }) => peerId === peer);
  if (!member) return { code: 'bad-request', detail: `${peer} is not a member` };
  if (peer === core.id)
    return {
      code: 'conflict',
      detail: 'the leader cannot be forgotten: transfer leadership first',
    };
  const rest = members.filter(({ peerId }) => peerId !== peer);
  const left = votersWithout(voterInputOf(core, lead, rest), peer);
  const departure = { peerId: peer, name: member.name, role: member.role, how, atMs, by };
  if (left.length === voters.length) {
    const gone = departedAfter(configuration, departure);
    write(core, lead, [origin], { ...configuration, ...gone, members: rest });
    return null;
  }
  if (!answered(core, lead, left)) return 'wait';
  enterJoint(core, lead, origin, left, { departure });
  return null;
}

/**
 * Changes a member's role. Its record changes in the entry that starts the voter change. From then
 * on it does not campaign and is not a candidate for its own replacement.
 */
function setRole(
  core: RaftState,
  lead: LeaderState,
  origin: Origin,
  { member }: Of<'role'>,
): Refused | 'wait' | null {
  const { configuration } = core.log;
  const { members, voters } = configuration;
  const { peerId: peer, role, votes, leads } = member;
  if (!isMember(configuration, peer))
    return { code: 'bad-request', detail: `${peer} is not a member` };
  if (peer === core.id && !(votes && leads)) {
    const detail = `${member.name} leads, and a ${role} never does: hand the lead over first`;
    return { code: 'conflict', detail };
  }
  const after = members.map((one) => (one.peerId === peer ? member : one));
  const isVoter = voters.includes(peer);
  const witnesses = after.filter((one) => one.role === 'witness' && voters.includes(one.peerId));
  if (!isVoter || (votes && witnesses.length <= 1)) {
    write(core, lead, [origin], { ...configuration, members: after });
    return null;
  }
  const left = votersWithout(voterInputOf(core, lead, after), peer);
  if (!answered(core, lead, left)) return 'wait';
  enterJoint(core, lead, origin, left, { members: after });
  return null;
}

function setVoters(
  core: RaftState,
  lead: LeaderState,
  origin: Origin,
  voters: readonly PeerId[],
): Refused | 'wait' | null {
  const { members } = core.log.configuration;
  const wanted = [...new Set(voters)];
  const unfit = wanted.find((peer) => !members.some((m) => m.peerId === peer && m.votes));
  if (unfit !== undefined) return { code: 'bad-request', detail: `${unfit} may not vote` };
  if (!wanted.includes(core.id))
    return { code: 'conflict', detail: 'the leader must stay a voter: transfer leadership first' };
  const witnesses = members.filter((m) => m.role === 'witness' && wanted.includes(m.peerId));
  if (witnesses.length > 1) return { code: 'conflict', detail: 'at most one witness votes' };
  const { voters: current } = core.log.configuration;
  const near = wanted.every(
    (peer) => current.includes(peer) || candidateOf(core, lead, peer).ready,
  );
  if (!near || !answered(core, lead, wanted)) return 'wait';
  enterJoint(core, lead, origin, wanted);
  return null;
}
