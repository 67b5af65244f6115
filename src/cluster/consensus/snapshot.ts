/**
 * Snapshots and compaction. A received snapshot replaces catalog and log in one durable step, and
 * nothing is applied before that step is done; the log is cut only up to what is known to be
 * fsynced, and keeps a tail for slow followers.
 */

import { assert } from '#base/assert.ts';
import type { LogIndex, PeerId } from '#base/brand.ts';
import { stateVersionOf } from '#base/wire/cluster/configuration.ts';
import type { SnapshotRequest } from '#base/wire/cluster/consensus-message.ts';
import type { Event, Limits, SnapshotMeta } from './api.ts';
import { onConfigurationChanged } from './conf-change.ts';
import { startPreVote } from './election.ts';
import { cutMax, holdLogFor } from './log-retention.ts';
import { isImpossible } from './message-validation.ts';
import { isMember } from './quorum.ts';
import { advanceCommit, declareCorrupt, type RaftState, refuse } from './state.ts';
import { becomeFollower } from './state-changes.ts';

const defaultLimits: Limits = {
  trailingEntriesMax: 10_000,
  trailingBytesMax: 16 * 1024 * 1024,
};

export function snapshotMeta(core: RaftState, index: LogIndex): SnapshotMeta | null {
  if (index < core.log.base.index || index > core.commit) return null;
  const { clusterId, epoch } = core.options;
  return { clusterId, epoch, ...core.log.baseAt(index) };
}

export function onSnapshotRequest(core: RaftState, from: PeerId, message: SnapshotRequest): void {
  if (!isMember(core.log.configuration, from) || core.broken) return;
  holdLogFor(core, from);
  core.out.sendSnapshots.push({
    to: from,
    requestId: message.id,
    atLeast: core.log.base.index,
  });
}

export function onSnapshotReceived(
  core: RaftState,
  event: Extract<Event, { type: 'snapshot-received' }>,
): void {
  const { meta, ref, from } = event;
  const { clusterId, epoch } = core.options;
  if (meta.clusterId !== clusterId || meta.epoch !== epoch) {
    const code = meta.clusterId === clusterId ? 'epoch-mismatch' : 'cluster-mismatch';
    refuse(core, from, code, 'snapshot');
    return;
  }
  if (stateVersionOf(meta.configuration) > core.log.stateVersion) {
    const detail = 'snapshot of a later state than this program understands';
    refuse(core, from, 'version-mismatch', detail);
    return;
  }
  if (isImpossible(core, meta.term)) {
    refuse(core, from, 'impossible-term', 'snapshot');
    return;
  }
  // Install one at a time. Under load, new snapshots could forever preempt a large one.
  if (core.lead || core.broken || core.installing || meta.index <= core.commit) return;
  const ours = core.log.hashAt(meta.index);
  if (ours !== null && core.log.termAt(meta.index) === meta.term && ours !== meta.hash) {
    declareCorrupt(core, `entry ${meta.index} of term ${meta.term} has two hashes`);
    return;
  }
  if (ours === meta.hash) {
    // Our log holds it already, and perhaps acknowledged entries after it: only commit moves.
    advanceCommit(core, meta.index);
    return;
  }
  core.log.reset(meta);
  const job = core.out.installSnapshot(meta, ref, core.now.monoMs);
  core.installing = { job, index: meta.index };
  if (meta.term > core.hard.term) becomeFollower(core, meta.term, null, 'snapshot');
  core.commit = meta.index;
  core.matched = Math.max(core.matched, meta.index);
  core.learner.nextMs = core.now.monoMs;
  onConfigurationChanged(core);
  // A candidate that needed a snapshot to catch up resumes its campaign.
  if (core.state === 'candidate') startPreVote(core, 'snapshot-received');
}

/** After every completed persist job: the catalog may be at a received snapshot now. */
export function onSnapshotDurable(core: RaftState): void {
  const { installing } = core;
  if (!installing || core.out.durableJob < installing.job) return;
  core.installing = null;
  core.applied = Math.max(core.applied, installing.index);
  core.applying = Math.max(core.applying, installing.index);
  core.applySinceMs = null;
  // The snapshot skipped the entries that record take-overs, so assume that one just happened.
  core.challenge.lastTakeoverMs = core.now.monoMs;
  core.pendingReads.dirty = true;
}

/** Catalog state up to `index` is fsynced: cut the log, but keep its tail. */
export function onCompact(core: RaftState, index: LogIndex): void {
  const limits = core.options.limits ?? defaultLimits;
  const free = cutMax(core, limits.trailingEntriesMax);
  const upTo = Math.min(index, core.applied, core.log.durable, free);
  if (upTo <= core.log.base.index) return;
  const cut = core.log.cutFor(upTo, limits.trailingEntriesMax, limits.trailingBytesMax);
  const worth = Math.max(1, Math.floor(limits.trailingEntriesMax / 10));
  const full = core.log.bytes > limits.trailingBytesMax;
  if (cut - core.log.base.index < worth && !full) return;
  if (cut <= core.log.base.index) return;
  assert(cut <= core.commit, 'only committed entries are compacted');
  core.log.compactTo(cut);
  core.out.compactTo = cut;
}
