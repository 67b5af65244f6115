/** The replication module's interface. */

import type { CidText, Ms, PeerId } from '../base/brand.ts';
import type { BlockPlace, ContentEngine, ListedFile, Provider, Span } from '../content/api.ts';
import type { GapsAnswer, Rebalance } from '../wire/node-message.ts';
import type { Adding } from './add.ts';
import type { WaitForCopies } from './copy-waits.ts';
import type { ScrubProgress } from './drivers/holder-driver.ts';
import type { StopImpact } from './leader/api.ts';
import type { PinReport } from './pin-reports.ts';
import type { Rules } from './rules.ts';
import type { StoreConditions } from './store-conditions.ts';
import type { Task } from './tasks.ts';
import type { Upkeep } from './upkeep.ts';

export interface Replication {
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Entries were applied here. */
  onApplied(): void;
  readonly add: Adding['add'];
  readonly addCar: Adding['addCar'];
  readonly waitForCopies: WaitForCopies;
  readonly taggedMembers: Rules['members'];
  readonly upkeep: Upkeep['ask'];
  block(where: BlockPlace): Promise<Uint8Array>;
  cat(cid: CidText, path: string, span?: Span): AsyncIterable<Uint8Array>;
  catEach(files: readonly ListedFile[]): AsyncIterable<Uint8Array>;
  car(cid: CidText): AsyncIterable<Uint8Array>;
  ls(cid: CidText, path: string, signal?: AbortSignal): ReturnType<ContentEngine['ls']>;
  pin(cid: CidText): Promise<PinReport>;
  pins(after: string | null, limit: number): Promise<{ pins: PinReport[]; next: string | null }>;
  /** The blocks of these pins as a CAR, as far as they can be had; for a backup. */
  blocks(cids: readonly CidText[]): Promise<AsyncIterable<Uint8Array>>;
  /** Those of the CIDs that are stored here completely. */
  held(cids: readonly CidText[]): Promise<CidText[]>;
  tasks(): Task[];
  /** Waits a moment for the adds that are running now. Returns how many of them still run. */
  finishAdds(): Promise<number>;
  /** For the status document; null until the leader has sent a summary. */
  summary(): ReplicationSummary | null;
  /** Where this node's content host listens; null while it doesn't run. */
  provider(): Provider | null;
  /** This node should hold content, and its engine does not run. */
  contentGone(): boolean;
  conditions(): StoreConditions;
  /** Whether this node holds copies, or may. */
  holdsCopies(): Promise<boolean>;
  /**
   * On the leader: the pins that would lack copies without this member. Waits up to `waitMs` for
   * copies that are being made or re-hashed.
   */
  holding(peer: PeerId, waitMs: Ms): Promise<StopImpact>;
  /** A page of the allocated copies that do not count; null if no leader answers. */
  gaps(after: CidText | null): Promise<GapsAnswer | null>;
}

/** A storing member whose copies are all unknown. */
export interface UnknownNode {
  readonly node: string;
  readonly peerId: PeerId;
  readonly cause: string;
  readonly forMs: Ms;
  /** The grace time has passed, so its copies count as lost. */
  readonly overdue: boolean;
}

export interface ReplicationSummary {
  readonly pins: number;
  readonly underReplicated: number;
  /** Pins that are neither verified nor known to be short; null except on the leader. */
  readonly checking: number | null;
  readonly overReplicated: number;
  readonly outsideRule?: number | undefined;
  readonly fetching: number;
  readonly failed: number;
  readonly unknown?: readonly UnknownNode[];
  /** Absent for the first seconds of a leader, and with one of an older release. */
  readonly rebalance?: Rebalance | undefined;
  readonly bytesStored: number;
  readonly bytesFree: number;
  /** This node's scrub. */
  readonly scrub?: ScrubProgress;
}
