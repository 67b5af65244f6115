/** The replication module's interface. */

import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type {
  CopyStatus,
  GapsAnswer,
  Survivors,
  SurvivorsAnswer,
  TakersAnswer,
} from '#base/wire/cluster/node-message.ts';
import type {
  EndUpload,
  Prepare,
  StandInsAnswer,
  StandInsWanted,
} from '#base/wire/files/edit-protocol.ts';
import type { EngineEvent } from '#content/thread/embedded-engine.ts';
import type { Adding } from './add.ts';
import type { WaitForCopies } from './copy-waits.ts';
import type { StopImpact } from './leader/api.ts';
import type { PinReport } from './pin-reports.ts';
import type { Rules } from './rules.ts';
import type { NodeSendLimit } from './send-limit.ts';
import type { Task } from './tasks.ts';
import type { Upkeep } from './upkeep.ts';

export interface Replication {
  /** Call it when the engine's first start has ended, even if that failed. */
  start(): void;
  stop(): Promise<void>;
  /** Entries were applied here. */
  onApplied(): void;
  onEngine(event: EngineEvent): void;
  onKubo(isUp: boolean): void;
  readonly add: Adding['add'];
  readonly addCar: Adding['addCar'];
  readonly waitForCopies: WaitForCopies;
  /** The nodes that take new copies, as the leader said a moment ago. */
  takers(): Promise<TakersAnswer>;
  /** On the leader: gives a name further holders for an edit. Throws `not-leader`. */
  standIns(wanted: StandInsWanted): Promise<StandInsAnswer>;
  /** Stores a name's new state or an upload here, on a lease (holder/leases.ts). */
  prepare(request: Prepare): Promise<CopyStatus>;
  endUpload(upload: EndUpload): Promise<unknown>;
  readonly taggedMembers: Rules['members'];
  readonly upkeep: Upkeep['ask'];
  pin(cid: CidText): Promise<PinReport>;
  pins(after: string | null, limit: number): Promise<{ pins: PinReport[]; next: string | null }>;
  /** The CIDs that are stored here completely. */
  held(cids: readonly CidText[]): Promise<CidText[]>;
  tasks(): Task[];
  /** Waits a moment for the adds that are running now. Returns how many of them still run. */
  finishAdds(): Promise<number>;
  /** For the status document; null until the leader has sent a summary. */
  summary(): ReplicationSummary | null;
  readonly sendLimit: Pick<NodeSendLimit, 'appliesTo' | 'turn'>;
  /** This node should hold content, and its engine does not run. */
  contentGone(): boolean;
  /** The summary has no free bytes only because the store has not been measured. */
  isRoomUnknown(): boolean;
  /** Whether this node holds copies, or may. */
  holdsCopies(): Promise<boolean>;
  /**
   * On the leader: the pins that would lack copies without this member. Waits up to `waitMs` for
   * copies that are being made or re-hashed.
   */
  holding(peer: PeerId, waitMs: Ms): Promise<StopImpact>;
  /** A page of the allocated copies that do not count; null if no leader answers. */
  gaps(after: CidText | null): Promise<GapsAnswer | null>;
  /** Who has a version of a name, or what is left of its edits; null if no leader answers. */
  survivors(question: Survivors): Promise<SurvivorsAnswer | null>;
}

export type ReplicationSummary = Answer<'Replication'>;
