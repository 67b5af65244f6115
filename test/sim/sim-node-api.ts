/**
 * The interface and dependencies of a simulated machine. Faults and operators change its mutable
 * fields between events, never during a step.
 */
import type { ClusterId, EpochId, LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import type { Prng } from '#base/prng.ts';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { AppliedResult } from '#cluster/catalog/api.ts';
import type {
  Consensus,
  ConsensusEvent,
  ConsensusOptions,
  Event,
  Outcome,
  PersistJob,
  ReadOutcome,
  Ready,
  Timing,
} from '#cluster/consensus/api.ts';
import type { EventQueue } from './event-queue.ts';
import type { NodeClock } from './node-clock.ts';
import type { NodeDisk } from './node-disk.ts';
import type { Maintenance } from './oracle.ts';
import type { Dump } from './real-catalogs.ts';

export type ProcessState = 'running' | 'stopped' | 'absent';

/** A machine's catalog (`createNodeCatalog` in world.ts). */
export interface NodeCatalog {
  appliedIndex(): LogIndex;
  /** The index to which a power cut sets the catalog back. */
  checkpointIndex(): LogIndex;
  apply(entries: readonly Entry[]): AppliedResult[];
  dump(): Dump;
  checkpoint(): void;
  install(dump: Dump): void;
  losePower(): void;
  /** Whether entry `index`, which is applied, is about members, drains or pauses. */
  maintains(index: LogIndex): boolean;
  maintenance(): Maintenance;
  /** The version of a pin's allocation here, null when there is no such pin. */
  allocationOf(cid: string): LogIndex | null;
  /** The version of an index row here, 0 when there is none. */
  versionOf(type: string, key: string): number;
}

export interface MaintenanceFlags {
  readonly draining: boolean;
  readonly paused: boolean;
  /** When it was last draining; a leadership transfer may still be in progress a little later. */
  readonly drainedMs: Ms;
}

export interface SimNodeDeps {
  readonly queue: EventQueue;
  readonly prng: Prng;
  readonly clock: NodeClock;
  readonly disk: NodeDisk;
  readonly catalog: NodeCatalog;
  readonly observer: NodeObserver;
  readonly send: (to: PeerId, message: Message) => void;
  /** The certificate that this node accepts for a sender; null if it drops the messages. */
  readonly certificateOf: (peer: PeerId) => Certificate | null;
  readonly onSnapshotWanted: (want: Ready['sendSnapshots'][number]) => void;
  /** Brings the received snapshot `ref` into the catalog. */
  readonly installSnapshot: (ref: string) => void;
}

export interface SimNodeOptions {
  readonly number: number;
  readonly certificate: Certificate;
  readonly clusterId: ClusterId;
  readonly epoch: EpochId;
  readonly limits: ConsensusOptions['limits'];
}

export interface SimNode {
  readonly number: number;
  readonly id: PeerId;
  readonly clusterId: ClusterId;
  readonly epoch: EpochId;
  readonly clock: NodeClock;
  readonly disk: NodeDisk;
  readonly catalog: NodeCatalog;
  certificate: Certificate;
  timing: Timing;
  bootstrap: boolean;
  /** Slowness of the catalog, ms per batch. */
  applyMs: Ms;
  applyStuck: boolean;
  /** When its disk or catalog last came free again; it may resign for a stall that just ended. */
  freedMs: Ms;
  /** The node has a reason of its own not to lead: draining, or a store that can't be written. */
  troubled: boolean;
  /** The node was made a member and not forgotten since. */
  admitted: boolean;
  readonly state: () => ProcessState;
  /** What it knows of drains and of a pause. */
  readonly maintenance: () => MaintenanceFlags;
  readonly core: () => Consensus | null;
  readonly now: () => Now;
  /** What was found to be damaged at the last start, or null. */
  readonly damage: () => string | null;
  readonly startedMs: () => Ms;
  /** How long the process before this one ran. */
  readonly lastLifeMs: () => Ms;
  /** True time of the last start or of the last return from a stop. */
  readonly awakeSinceMs: () => Ms;
  /** True time without that for which its process stood still. */
  readonly ranMs: () => Ms;
  /** The node believes that it is the leader. */
  readonly leads: () => boolean;
  /** The term that it last reported. */
  readonly term: () => Term;
  start(): void;
  /** Ends the process; a loss of power also loses what was not synced. */
  end(kind: 'kill' | 'power'): void;
  stop(): void;
  resume(): void;
  post(event: Event): void;
  receive(from: PeerId, message: Message): void;
  /** Makes the catalog's state durable and lets the log be cut up to `keep` entries before it. */
  checkpoint(keep: number): void;
}

/**
 * The callbacks through which a simulated node reports to the checks. Calls follow the order of
 * events: `onStep` before an event is stepped, then everything that it caused, then `afterStep`.
 */
export interface NodeObserver {
  onStart(node: SimNode): void;
  onEnd(node: SimNode, how: string): void;
  onDamage(node: SimNode, what: string): void;
  onStep(node: SimNode, event: Event): void;
  afterStep(node: SimNode): void;
  onSend(node: SimNode, to: PeerId, message: Message): void;
  onPersist(node: SimNode, job: PersistJob): void;
  onDurable(node: SimNode, job: PersistJob): void;
  onInstalled(node: SimNode, index: LogIndex): void;
  onApplied(node: SimNode, entries: readonly Entry[]): void;
  onConsensusEvent(node: SimNode, fact: ConsensusEvent): void;
  onOutcome(node: SimNode, ref: number, outcome: Outcome): void;
  onRead(node: SimNode, ref: number, outcome: ReadOutcome): void;
  onOrder(node: SimNode, answer: Ready['orders'][number]): void;
}
