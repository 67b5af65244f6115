/**
 * Drives the consensus core: the stores behind their queues, the event loop, the callers that wait
 * for results, snapshots and compaction. It uses libp2p only through the mesh interface and knows
 * nothing of content. It is built once cluster and identity are known, started once, and stopped in
 * reverse order. After `stop`, everything handed to the store has been written.
 */

import { randomBytes, randomInt } from 'node:crypto';
import { dirname } from 'node:path';
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import { startLoop } from '#base/system/loop-registry.ts';
import type { Cancel } from '#base/system/ticks.ts';
import { stateVersionKnown } from '#base/wire/cluster/configuration.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { catalogLimits } from '../catalog/limits.ts';
import type { Config } from '../config/config.ts';
import type {
  ActingRight,
  ConfigurationChange,
  Consensus,
  ConsensusEvent,
  Event,
  LocalConditions,
  Outcome,
  ReadOutcome,
  SnapshotMeta,
  Status,
} from '../consensus/api.ts';
import { createConsensus } from '../consensus/consensus.ts';
import type { MemberFile } from '../datadir/data-folder.ts';
import type { Stores } from '../datadir/stores.ts';
import type { Mesh } from '../mesh/api.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import { createCompaction } from './compaction.ts';
import { createDiskPulse, pulseFileIn } from './disk-pulse.ts';
import { createRecoveryWatch, type DiskRecovery } from './disk-recovery.ts';
import { createEventLoop } from './event-loop.ts';
import { createProposer, type Proposer } from './proposer.ts';
import { createSnapshots, type Snapshots } from './snapshot-transfer.ts';
import { createFolderWatch, createStorageQueues, type StorageQueues } from './storage-queues.ts';
import { createUnpinGuard } from './unpin-guard.ts';
import { createWaiters, type Waiters } from './waiters.ts';

const readsMax = 16_384;
const ordersMax = 1024;
const changesMax = 256;
const conditionsMs = 1000;
/** After this many consecutive checks with an event-loop stall of a lease, the node is impaired. */
const stallsMax = 3;
/** For these reasons the consensus core accepts no more entries until a restart. */
const broken: ReadonlySet<string> = new Set(['corrupt', 'store-failed', 'identity-clash']);
/** The most bytes of entries that are kept for lagging members, however few entries that is. */
const trailingBytesMax = 16 * 1024 * 1024;

export interface ReplicaDeps {
  readonly config: Config;
  readonly clock: Clock;
  readonly pinWallMs: () => Ms;
  /** The state version of the cluster's configuration. */
  readonly metrics: AgentMetrics;
  readonly mesh: Mesh;
  /** Such a member gets no message, or it would go on following this node's log. */
  readonly isTooOld: (peer: PeerId) => boolean;
  readonly stores: Stores;
  readonly member: MemberFile;
  readonly certificate: Certificate;
  readonly incomingDir: string;
  readonly storeReturn: DiskRecovery | null;
  readonly onConsensusEvent: (event: ConsensusEvent) => void;
  /** The catalog has changed beyond the shared index; with `isControl`, beyond the pins too. */
  readonly onChanged: (isControl: boolean) => void;
  readonly onFailure: (text: string, error: unknown) => void;
  readonly onFatal: (error: unknown) => void;
}

export interface Replica {
  readonly proposer: Proposer;
  readonly snapshots: Snapshots;
  readonly storage: StorageQueues;
  start(): void;
  stop(): Promise<void>;
  post(event: Event): void;
  status(): Status;
  /** Age of this node's copy; null: unknown. */
  staleMs(): Ms | null;
  mayAct(): ActingRight | null;
  /** The metadata of a catalog snapshot at `index`; null if the log doesn't reach it. */
  snapshotMeta(index: LogIndex): SnapshotMeta | null;
  /** Resolves with the index up to which a local read is linearizable. */
  read(timeoutMs: Ms): Promise<LogIndex>;
  /** Passes an order through the fence; the fence is durable when it may be executed. */
  order(right: ActingRight): Promise<{ execute: boolean; fence: number }>;
  reconfigure(change: ConfigurationChange, timeoutMs: Ms): Promise<void>;
  transfer(to: PeerId | null, timeoutMs: Ms): Promise<void>;
  /** Sets the local conditions that affect leadership. Takes effect at once. */
  setMaintenanceFlags(flags: MaintenanceFlags): void;
  /** Where the election reads this node's score. */
  setHealth(score: () => number | null): void;
  /** Sets whether this node is unreachable, or not yet known to be reachable. */
  setUndialable(is: boolean): void;
  /** Sets the peers whose link to this node loses full-sized packets. */
  setNarrowPeers(peers: readonly PeerId[]): void;
  /** Says how the log's disk hangs or fails; null if it works. */
  diskTrouble(): string | null;
  /** 99th percentile of the event loop's lag within the last second. */
  loopLagMs(): Ms;
}

export type MaintenanceFlags = Pick<LocalConditions, 'draining' | 'paused' | 'trouble'>;

interface Waiting {
  readonly changes: Waiters<Outcome>;
  readonly reads: Waiters<ReadOutcome>;
  readonly orders: Waiters<{ execute: boolean; fence: number }>;
}

/** Proposals and changes share the core's refs. Changes take the odd ones. */
const changeRef = (ref: number): number => ref * 2 + 1;
const proposalRef = (ref: number): number => ref * 2;

function mustApply(outcome: Outcome): void {
  if (outcome.type === 'refused') throw new AgentError(outcome.code, outcome.detail);
  if (outcome.type === 'unknown')
    throw new AgentError(
      'outcome-unknown',
      'no quorum has confirmed the change: it may have been committed, or may still be',
    );
}

function makeConsensus(deps: ReplicaDeps): Consensus {
  const { config, clock, stores, member, certificate } = deps;
  const { restored } = stores.log;
  const fresh = restored.entries.length === 0 && restored.snapshot === null;
  return createConsensus({
    id: certificate.peerId,
    certificate,
    clusterId: member.clusterId,
    epoch: member.epoch,
    timing: config.timing,
    prng: createPrng(randomInt(2 ** 48 - 1)),
    bootstrap: member.bootstrap && fresh,
    firstStateVersion: stateVersionKnown,
    restored: { ...restored, appliedIndex: stores.catalog.appliedIndex() },
    now: clock.now(),
    limits: { trailingEntriesMax: config.log.keepEntries, trailingBytesMax },
    objection: createUnpinGuard(),
  });
}

export function createReplica(deps: ReplicaDeps): Replica {
  const { clock, metrics, mesh, stores } = deps;
  const consensus = makeConsensus(deps);
  const waiting: Waiting = {
    changes: createWaiters('changes', changesMax),
    reads: createWaiters('reads', readsMax),
    orders: createWaiters('orders', ordersMax),
  };
  const storage = createStorageQueues({
    log: stores.log,
    catalog: stores.catalog,
    onInstalling: (ref) => snapshots.installing(ref),
    onInstalled: (ref) => snapshots.installed(ref),
    onCompacted: () => metrics.count('compactions'),
  });
  const post = (event: Event): void => loop.post(event);
  const snapshots = createSnapshots({
    dir: deps.incomingDir,
    useless: () => {
      const { cannotLeadReason: why } = consensus.status(clock.now());
      return why !== null && broken.has(why) ? why : null;
    },
    mesh,
    catalog: stores.catalog,
    metrics,
    metaAt: (index) => consensus.snapshotMeta(index),
    post,
    onFailure: deps.onFailure,
  });
  const proposer = createProposer({
    self: deps.certificate.peerId,
    firstSession: randomBytes(16).toString('hex'),
    windowMax: catalogLimits.sessionSequencesMax,
    idleEntriesMax: catalogLimits.sessionEntriesMax,
    appliedIndex: () => stores.catalog.appliedIndex(),
    clock,
    pinWallMs: deps.pinWallMs,
    metrics,
    post: (event) =>
      post(event.type === 'propose' ? { ...event, ref: proposalRef(event.ref) } : event),
  });
  let controlIndex: LogIndex | null = null;
  const loop = createEventLoop({
    consensus,
    clock,
    storage,
    metrics,
    send: (to, frame, lane) => !deps.isTooOld(to) && mesh.send(to, frame, lane),
    onConsensusEvent: deps.onConsensusEvent,
    onOutcome: (ref, outcome) =>
      ref % 2 === 0
        ? proposer.outcome(ref / 2, outcome)
        : waiting.changes.settle((ref - 1) / 2, outcome),
    onRead: (ref, outcome) => waiting.reads.settle(ref, outcome),
    onOrder: (ref, answer) => waiting.orders.settle(ref, answer),
    onSnapshotWanted: (want) => snapshots.send(want),
    snapshotArrives: () => snapshots.arriving(),
    onChanged: () => {
      const before = controlIndex;
      controlIndex = stores.catalog.controlIndex();
      deps.onChanged(controlIndex !== before);
    },
    onStoreFailed: (detail, error) => {
      deps.onFailure('the store failed', new Error(detail));
      recoveryWatch.failed(error);
    },
    onFatal: deps.onFatal,
  });
  const compaction = createCompaction({
    storage,
    status: () => consensus.status(clock.now()),
    cutEntries: deps.config.log.cutEntries,
    logBytes: () => stores.log.stats().bytes,
    post,
    onFailure: deps.onFailure,
  });
  const folderWatch = createFolderWatch({ storage, onFailure: deps.onFailure });
  const recoveryWatch = createRecoveryWatch({
    offer: deps.storeReturn,
    dir: deps.incomingDir,
    log: stores.log,
    onFailure: deps.onFailure,
  });
  const mayVote = (): boolean =>
    consensus
      .status(clock.now())
      .configuration.members.some(
        ({ peerId, votes }) => votes && peerId === deps.certificate.peerId,
      );
  const pulse = createDiskPulse(pulseFileIn(deps.incomingDir), mayVote);
  const deadline = (timeoutMs: Ms): Ms => clock.now().monoMs + timeoutMs;
  let stalls = 0;
  let operation: MaintenanceFlags = { draining: false, paused: false, trouble: null };
  let stopConditions: Cancel | undefined;

  let health = (): number | null => null;
  let undialable = true;
  let narrowPeers: readonly PeerId[] = [];
  let loopLagMs: Ms = 0;

  const postConditions = (): void => {
    loopLagMs = metrics.recentLagMs();
    stalls = loopLagMs >= deps.config.timing.leaseMs ? stalls + 1 : 0;
    const storeWritable = storage.failure() === null;
    const { paused } = operation;
    // Flapping is the mildest impairment, so stalls override it.
    const isWorse = stalls >= stallsMax && [null, 'flapping'].includes(operation.trouble);
    const trouble = isWorse ? 'loop-stalls' : operation.trouble;
    post({
      type: 'local',
      facts: {
        storeWritable,
        diskStalled: storeWritable && pulse.trouble() !== null,
        narrowPeers,
        undialable,
        paused,
        trouble,
        loopLagMs,
        draining: operation.draining,
        health: health(),
      },
    });
  };

  return {
    proposer,
    snapshots,
    storage,
    post,
    start: () => {
      loop.start();
      // Before the first message goes out: a node that may be undialable must get no vote.
      postConditions();
      compaction.start();
      folderWatch.start();
      stopConditions = startLoop('post-conditions', conditionsMs, () => {
        pulse.tick();
        postConditions();
      });
    },
    stop: async () => {
      stopConditions?.();
      pulse.stop();
      await Promise.all([compaction.stop(), folderWatch.stop(), recoveryWatch.stop()]);
      loop.stop();
      const stopped = new AgentError('stopped', 'the agent is stopping');
      proposer.stop(stopped);
      waiting.changes.settleAll({ type: 'unknown' });
      waiting.reads.rejectAll(stopped);
      waiting.orders.rejectAll(stopped);
      await Promise.all([storage.idle(), snapshots.stop()]);
    },
    status: () => consensus.status(clock.now()),
    staleMs: () => consensus.staleMs(clock.now()),
    mayAct: () => consensus.mayAct(clock.now()),
    snapshotMeta: (index) => consensus.snapshotMeta(index),
    read: async (timeoutMs) => {
      const deadlineMs = deadline(timeoutMs);
      const outcome = await waiting.reads.open((ref) => post({ type: 'read', ref, deadlineMs }));
      if (outcome.type !== 'refused') return outcome.index;
      const ownFault = "this node's disk takes no writes, so it can't catch up with the leader";
      throw new AgentError(outcome.code, storage.failure() === null ? outcome.detail : ownFault);
    },
    order: (right) => waiting.orders.open((ref) => post({ type: 'order', ref, ...right })),
    reconfigure: async (change, timeoutMs) => {
      const deadlineMs = deadline(timeoutMs);
      const outcome = await waiting.changes.open((ref) =>
        post({ type: 'reconfigure', ref: changeRef(ref), change, deadlineMs }),
      );
      mustApply(outcome);
    },
    transfer: async (to, timeoutMs) => {
      const deadlineMs = deadline(timeoutMs);
      const outcome = await waiting.changes.open((ref) =>
        post({ type: 'transfer', ref: changeRef(ref), to, deadlineMs }),
      );
      mustApply(outcome);
    },
    setHealth: (score) => {
      health = score;
    },
    setUndialable: (is) => {
      undialable = is;
      postConditions();
    },
    setNarrowPeers: (peers) => {
      narrowPeers = peers;
      postConditions();
    },
    diskTrouble: () => {
      const trouble = pulse.trouble();
      return trouble && `the disk of ${dirname(deps.incomingDir)} ${trouble}`;
    },
    loopLagMs: () => loopLagMs,
    setMaintenanceFlags: (next) => {
      operation = next;
      postConditions();
    },
  };
}
