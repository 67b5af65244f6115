/**
 * The follower's side of replication. Heartbeats renew promises and carry the commit index; appends
 * carry entries. An acknowledgement is sent only when what it confirms is durable. A lease longer
 * than any earlier one is persisted before it is acknowledged.
 */

import { assert } from '#base/assert.ts';
import type { LogIndex, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { decodeConfiguration } from '#base/wire/cluster/configuration.ts';
import type { Append, Heartbeat } from '#base/wire/cluster/consensus-message.ts';
import { chained, type Entry } from '#base/wire/cluster/entry.ts';
import { fromCbor } from '#base/wire/encoding/decode-checked.ts';
import { saveHardState } from './advance-vote.ts';
import { noteLeader } from './challenge.ts';
import { onConfigurationChanged } from './conf-change.ts';
import { clockOf, dateHeartbeat, noteCommit } from './freshness.ts';
import { unfitReason } from './leader-fitness.ts';
import { onLeaderKnown } from './proposals.ts';
import { stalledMs } from './resignation.ts';
import {
  advanceCommit,
  cannotLead,
  declareCorrupt,
  header,
  type RaftState,
  resetElectionTimer,
} from './state.ts';
import { becomeFollower } from './state-changes.ts';
import { onInvited } from './takeover.ts';
import { promiseLengthMs } from './timing.ts';

/** Rounds start at 1, so a reply with this round promises nothing. */
const noRound = 0;

/** True when `from` leads the current term as far as this node may know. */
function follow(core: RaftState, from: PeerId, term: number): boolean {
  if (term < core.hard.term) return false;
  if (core.lead && term === core.hard.term) {
    declareCorrupt(core, `${from} also leads term ${term}`);
    return false;
  }
  if (term > core.hard.term || core.leader !== from) {
    becomeFollower(core, term, from, 'leader-heard');
    noteLeader(core, from);
    onLeaderKnown(core);
  }
  core.election.heard = from;
  core.election.spokeMs = core.now.monoMs;
  core.election.firstVetoMs = null;
  return true;
}

export function onHeartbeat(core: RaftState, from: PeerId, message: Heartbeat): void {
  if (!follow(core, from, message.term)) {
    // The sender may lead this node's term by now, and reuse that round number in it.
    replyToHeartbeat(core, from, noRound);
    return;
  }
  resetElectionTimer(core);
  core.election.beatMs = core.now.monoMs;
  const { leaseMs, rttMs } = message;
  const lengthMs = promiseLengthMs(leaseMs);
  core.leaseMsHeard = leaseMs;
  if (rttMs !== null) core.rttMs = rttMs;
  const { monoMs } = core.now;
  if (leaseMs > core.hard.leaseMsLongest) saveHardState(core, { leaseMsLongest: leaseMs });
  core.promises.acknowledge(from, message.term, monoMs, lengthMs);
  const { leaseMsLongest } = core.hard;
  if (leaseMs < leaseMsLongest && core.promises.noneLongerThan(lengthMs, monoMs))
    saveHardState(core, { leaseMsLongest: leaseMs });
  if (message.serving) core.election.mayVeto = true;
  core.learner.direct = message.direct;
  noteCommit(core, message.commit, dateHeartbeat(core.now, message));
  if (message.direct) core.learner.directMs = monoMs;
  advanceCommit(core, Math.min(message.commit, core.matched));
  replyToHeartbeat(core, from, message.round);
  if (message.prepare) onInvited(core, from);
}

function replyToHeartbeat(core: RaftState, to: PeerId, round: number): void {
  // If two machines share a key, a promise by one does not bind the other.
  if (core.broken === 'identity-clash') return;
  // Held only while this term or a longer lease is not durable yet; otherwise it leaves at once.
  core.out.sendAfter(core.out.hardStateJob, to, {
    type: 'heartbeat-reply',
    ...header(core),
    round,
    match: core.broken ? 0 : Math.min(core.matched, core.log.durable),
    received: core.broken ? 0 : core.matched,
    applied: core.applied,
    cannotLead: cannotLead(core) ?? unfitReason(core),
    stalled: stalledMs(core) > core.options.timing.electionMsMin,
    clockMs: clockOf(core.now),
  });
}

/**
 * The election timer runs from the last heartbeat, as the promise does, so a leader that fails
 * during writes is replaced as quickly as an idle one. An append replaces an overdue heartbeat,
 * which may be queued behind entries on a slow link.
 */
function noteAppend(core: RaftState): void {
  const { beatMs } = core.election;
  if (core.now.monoMs > beatMs + core.options.timing.heartbeatMs) resetElectionTimer(core);
}

export function onAppend(core: RaftState, from: PeerId, message: Append): void {
  if (!follow(core, from, message.term)) {
    replyToAppend(core, from, { ok: false, refused: message.prevIndex });
    return;
  }
  noteAppend(core);
  noteCommit(core, message.commit, null);
  if (core.broken) return;
  const { prevIndex, entries, commit } = message;
  const fit = acceptEntries(core, message);
  if (fit === 'corrupt') return;
  if (fit === 'gap') {
    replyToAppend(core, from, { ok: false, refused: prevIndex });
    return;
  }
  // The reply would repeat an earlier one. If that was lost, the next heartbeat's reply does.
  const isCommitNotice =
    entries.length === 0 && prevIndex === core.matched && core.commit < Math.min(commit, prevIndex);
  core.matched = Math.max(core.matched, prevIndex + entries.length);
  core.learner.direct = true;
  core.learner.directMs = core.now.monoMs;
  advanceCommit(core, Math.min(commit, core.matched));
  if (!isCommitNotice) replyToAppend(core, from, { ok: true, refused: 0 });
}

function replyToAppend(
  core: RaftState,
  to: PeerId,
  { ok, refused }: { ok: boolean; refused: LogIndex },
): void {
  const match = ok ? core.matched : Math.min(core.matched, core.log.durable);
  const durable = core.log.durable >= match;
  const job = ok && !durable ? core.out.newestJob : core.out.hardStateJob;
  core.out.sendAfter(job, to, {
    type: 'append-reply',
    ...header(core),
    ok,
    match,
    refused,
    hint: ok ? 0 : hintFor(core, refused),
  });
}

/** Where a leader should try next: before the whole term that did not fit. */
function hintFor(core: RaftState, refused: LogIndex): LogIndex {
  if (refused > core.log.lastIndex) return core.log.lastIndex;
  const term = core.log.termAt(refused);
  let index = refused;
  while (index > core.commit && core.log.termAt(index) === term) index -= 1;
  return Math.max(index, core.commit);
}

export interface Arriving {
  readonly prevIndex: LogIndex;
  readonly prevTerm: number;
  readonly prevHash: string;
  readonly entries: readonly Entry[];
}

/**
 * Appends new entries and truncates conflicting ones. All checks run before anything changes, and
 * committed entries are never truncated.
 */
export function acceptEntries(core: RaftState, arriving: Arriving): 'ok' | 'gap' | 'corrupt' {
  const { log } = core;
  let { prevIndex, prevHash } = arriving;
  let entries = arriving.entries;
  if (prevIndex < log.base.index) {
    // What lies before the base is committed and applied here; only the rest is compared.
    const known = log.base.index - prevIndex;
    if (entries.length <= known) return 'ok';
    const atBase = entries[known - 1];
    if (atBase && atBase.hash !== log.base.hash)
      return corrupt(core, `entry ${log.base.index} differs from the snapshot`);
    entries = entries.slice(known);
    prevIndex = log.base.index;
    prevHash = log.base.hash;
  } else {
    const term = log.termAt(prevIndex);
    if (term === null || term !== arriving.prevTerm) return 'gap';
    if (log.hashAt(prevIndex) !== prevHash)
      return corrupt(core, `entry ${prevIndex} of term ${term} has two hashes`);
  }
  return addEntries(core, prevIndex, prevHash, entries);
}

function corrupt(core: RaftState, detail: string): 'corrupt' {
  declareCorrupt(core, detail);
  return 'corrupt';
}

/** Whether every node can decode the entry. The catalog validates commands itself. */
function isReadable({ kind, data }: Entry): boolean {
  try {
    if (kind === 'config') decodeConfiguration(data);
    if (kind === 'empty' && data.length > 0) fromCbor('opening entry', data);
    return true;
  } catch (thrown) {
    // Only what a decoder refuses is bad data; anything else is our own bug.
    if (thrown instanceof AgentError) return false;
    throw thrown;
  }
}

function addEntries(
  core: RaftState,
  prevIndex: LogIndex,
  prevHash: string,
  entries: readonly Entry[],
): 'ok' | 'corrupt' {
  const { log, out } = core;
  let index = prevIndex;
  let hash = prevHash;
  let from = 0;
  for (const entry of entries) {
    index += 1;
    const term = log.termAt(index);
    if (term === null || term !== entry.term) break;
    if (log.hashAt(index) !== entry.hash)
      return corrupt(core, `entry ${index} of term ${term} has two hashes`);
    hash = entry.hash;
    from += 1;
  }
  let lastTerm = log.termAt(prevIndex + from) ?? 0;
  for (let i = from; i < entries.length; i += 1) {
    const entry = entries[i];
    if (!entry || !chained(entry, hash, log.epoch))
      return corrupt(core, `entry ${prevIndex + i + 1} is not chained to the one before it`);
    if (entry.term < lastTerm || !isReadable(entry))
      return corrupt(core, `entry ${entry.index} of term ${entry.term} is not a valid log entry`);
    hash = entry.hash;
    lastTerm = entry.term;
  }
  if (from === entries.length) return 'ok';
  const keep = prevIndex + from;
  const before = log.configured;
  if (keep < log.lastIndex) {
    if (keep < core.commit)
      return corrupt(core, `entry ${keep + 1} is committed here and differs from the leader's`);
    assert(!core.lead, 'a leader never truncates its log');
    log.cutBackTo(keep);
    core.matched = Math.min(core.matched, keep);
    out.cutBackTo(keep, core.now.monoMs);
  }
  for (let i = from; i < entries.length; i += 1) {
    const entry = entries[i];
    if (!entry) break;
    log.push(entry);
    out.append(entry);
  }
  if (log.configured !== before) onConfigurationChanged(core);
  return 'ok';
}
