/**
 * The interface of the leader: the step machine that decides where copies go. One machine serves
 * one term of leadership, and is thrown away with all that it has observed when the term ends.
 */
import type { CidText, LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type {
  CopiesAnswer,
  CopyStatus,
  GapsAnswer,
  Order,
  OrderResult,
  Report,
  ReportAnswer,
  Summary,
  Survivors,
  SurvivorsAnswer,
  TakersAnswer,
} from '#base/wire/cluster/node-message.ts';
import type { StandInsAnswer, StandInsWanted } from '#base/wire/files/edit-protocol.ts';
import type { StopFindings } from '#cluster/prediction/objections.ts';
import type { Machine } from '../machine/api.ts';
import type { Applied, CatalogCalls, Query } from '../machine/catalog-calls.ts';
import type { Limits } from '../machine/limits.ts';
import type { Procedure, Runtime } from '../machine/runtime.ts';
import type { NodeView } from '../plan/observed.ts';
import type { Cluster } from '../plan/pin-copies.ts';
import type { Observed } from './observed.ts';

/** The timeout of a challenge, for both sender and executor. */
export const challengeMsMax: Ms = 10_000;
/** The same for a re-hash. A repeated order joins the read that is under way. */
export const rehashMsMax: Ms = 600_000;
/** The bytes of the pins, and those of busy names, that are re-hashed before a node may stop. */
export const stopRehashBytesMax = 256 * 1024 * 1024;

export interface LeaderCalls extends CatalogCalls {
  propose(args: Command): CommandResult;
  /** Fails with `not-leader` if this node may not act, or the receiver's fence is higher. */
  order(args: { to: PeerId; order: Order['order']; timeoutMs: Ms }): OrderResult;
  /** Asks a node for its own states of these pins. */
  holdings(args: {
    to: PeerId;
    cids: readonly CidText[];
    timeoutMs: Ms;
    waitMs?: Ms;
  }): readonly CopyStatus[];
}

export interface StopImpact extends StopFindings {
  readonly peer: PeerId;
  /** Busy names whose next edit may be stored on this member alone. */
  readonly namesAlone?: number;
  /** Pins that it has in part, and no other node has whole. They are at risk only in a drain. */
  readonly lastParts?: number;
  /** Whether the answer follows the seal of its drain. Absent if the cluster is too old for one. */
  readonly isSealed?: boolean;
  /** Pins whose allocation names it. */
  readonly allocated: number;
}

export interface LeaderServices {
  report(args: { from: PeerId; report: Report }): ReportAnswer;
  /** Where the copies of these pins are. Only a write sets `awaited`: true once it has waited. */
  copies(args: {
    cids: readonly CidText[];
    names?: Readonly<Record<CidText, string>> | undefined;
    awaited?: boolean | undefined;
    waitMs?: Ms | undefined;
  }): CopiesAnswer;
  /** The next pins with allocated copies that do not count although their nodes do. */
  gaps(args: { after: CidText | null }): GapsAnswer;
  /** Whether a node has this version of a name, and otherwise what is left of its edits. */
  survivors(args: Survivors): SurvivorsAnswer;
  /** The nodes that take the first copies of new content. */
  takers(args: null): TakersAnswer;
  standIns(args: StandInsWanted): StandInsAnswer;
  /**
   * What the cluster would lack without this member. Waits up to `waitMs` for copies in flight, and
   * seals the member's drain once the others are ready.
   */
  stopImpact(args: { peer: PeerId; waitMs: Ms }): StopImpact;
}

export type LeaderEvent = Applied;

/** The part of a member's health that affects its copies. */
export interface MemberCondition {
  readonly health: NodeView['health'];
  readonly flapsForMs: Ms;
  /** The failure detector's view. */
  readonly state: string;
  readonly lastSeenMs: Ms | null;
}

/** What the leader reads from its node. The functions do no I/O and change nothing. */
export interface LeaderView {
  readonly term: Term;
  /** Whether this node holds the lease of that term at this instant. */
  readonly mayAct: () => boolean;
  readonly paused: () => boolean;
  /** Whether the log records that every member has the feature. */
  readonly appliedIndex: () => LogIndex;
  readonly members: () => readonly Certificate[];
  readonly nameOf: (peer: PeerId) => string;
  readonly healthOf: (peer: PeerId) => MemberCondition;
  readonly isDraining: (peer: PeerId) => boolean;
  /** The members whose link to this node is closed. */
  readonly disconnected: () => readonly PeerId[];
  readonly graceMs: () => Ms;
  readonly repairBytesPerSecond: () => number;
  /** The setting `replication.rebalance`. */
  readonly rebalances: () => boolean;
  /** Whether members are being restarted, or run different releases. */
  readonly isUpdating: () => boolean;
  /** The cluster's wall time, for expiry only. */
  readonly wallMs: () => Ms;
}

export interface LeaderOptions {
  readonly limits: Limits;
  readonly prng: Prng;
  /** 32 hex digits that no holder can predict. */
  readonly nonce: () => string;
}

/** What all parts of the leader share. */
export interface LeaderContext extends LeaderView, LeaderOptions {
  readonly runtime: Runtime<LeaderCalls>;
  readonly query: Query;
  readonly observed: Observed;
  /** The members as of this step. */
  readonly cluster: () => Cluster;
  /** Brings the members' tags in `cluster` up to date with the catalog. */
  readonly readTags: () => Procedure;
}

export interface Leader extends Machine<LeaderCalls, LeaderServices, LeaderEvent> {
  /** null before the first round. `checking` pins are neither verified nor known to be short. */
  summary(): (Summary & { readonly checking: number }) | null;
}
